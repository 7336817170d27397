"""Kubernetes' own scheduler benchmarks (test/integration/scheduler_perf), read from the user's checkout."""
