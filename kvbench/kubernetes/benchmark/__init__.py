"""Runs the operations of a scheduler_perf benchmark against the real kube-scheduler."""
