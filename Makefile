# make demo    a short comparison of the servers this machine has or can get, with a table and a report
# make test    everything: lint, unit tests interpreted and with bounds checks, tests of the whole compiled
# make unit    the tests that need no servers, compiled
# make cover   which lines the unit tests reach, interpreted
# make long    the slowest tests, which `make test` leaves out
# make bench   figures of single kernels, and the load engine's own ceiling
# make gate    is this working tree slower than the last release? The built-in stores of both, in turns (5 minutes)
# make soak    20,000 simulated runs of the built-in store (SEEDS=n for another number; half an hour)
# make kernels how long a machine that never ran kvbench spends on compiling, by group of kernels
# make wheel   a wheel in dist/ that brings its machine code, so that nothing is compiled where it is installed
# make lint    ruff, mypy, import contracts
# make browser get Chromium, in which pages are tested (as root on Debian; `make test` does it too)
# make docs    write the tables of docs/ anew, from the code
# make clean   remove what these made (not the cache of servers and compiled kernels: $KVBENCH_CACHE, ~/.cache/kvbench)
#
# The first of these makes a virtual environment in .venv; needed for that are Python 3.11 or later and its venv module.

SHELL := /bin/bash
.SHELLFLAGS := -e -o pipefail -c
.DEFAULT_GOAL := help
.PHONY: help demo test unit cover long bench gate soak kernels wheel lint docs clean servers browser test-groups test-setup test-compiled test-interpreted test-bounds

VENV := .venv
BIN := $(VENV)/bin
# Two processes for tests that compute; more for those of the whole, which also wait for servers.
TESTS := $(BIN)/python -m pytest -q --dist worksteal --durations=15
UNIT_TESTS := $(TESTS) -n 2 -m "not slow and not interpreted"
INTERPRETED_TESTS := $(TESTS) -n 2 -m kernels
BOUNDS_TESTS := $(TESTS) -n 2 -m "kernels and not interpreted"
WHOLE_TESTS := $(TESTS) -n 3 -m "not long and not kernels"
TIMES := .test-times

# Runs a command, says how long it took and notes it for the table at the end of `make test`.
define timed
@start=$$SECONDS; echo "== $(1)"; \
if $(2); then echo "== $(1): $$((SECONDS - start)) s"; printf '%5d s  %s\n' $$((SECONDS - start)) '$(1)' >>$(TIMES); \
else code=$$?; echo "== $(1): FAILED after $$((SECONDS - start)) s"; \
printf '%5d s  %s (failed)\n' $$((SECONDS - start)) '$(1)' >>$(TIMES); exit $$code; fi
endef

help:
	@sed -n 's/^# make /make /p' Makefile

$(VENV)/bin/python:
	@for python in python3 python3.14 python3.13 python3.12 python3.11; do \
	  if command -v $$python >/dev/null && $$python -c 'import sys; sys.exit(sys.version_info < (3, 11))'; then \
	    echo "== making a virtual environment in $(VENV) with $$($$python --version)"; \
	    if $$python -c 'import venv, ensurepip' 2>/dev/null; then rm -rf $(VENV); exec $$python -m venv $(VENV); fi; \
	    echo "$$python has no venv module; on Debian and Ubuntu: apt-get install python3-venv" >&2; exit 1; \
	  fi; \
	done; \
	echo "kvbench needs Python 3.11 or later, which is not on PATH; on Debian 12: apt-get install python3 python3-venv" >&2; \
	exit 1

# pip compiles modules one by one, and leaves them out where PYTHONDONTWRITEBYTECODE is set: here all cores do, and leave
# out the packages' own tests, which are a third.
define install
@$(BIN)/python -m pip install --quiet --disable-pip-version-check --no-compile -e '$(1)'
@$(BIN)/python -m compileall -q -j 0 -x '/tests/' $(VENV)/lib >/dev/null || true
endef

$(VENV)/.run-packages: pyproject.toml | $(VENV)/bin/python
	@echo "== installing kvbench and the packages it needs into $(VENV) (once, a minute or two)"
	$(call install,.)
	@touch $@

$(VENV)/.test-packages: pyproject.toml $(VENV)/.run-packages
	@echo "== installing the packages that the tests need into $(VENV) (once)"
	$(call install,.[test])
	@touch $@

servers: $(VENV)/.run-packages
	$(call timed,servers: whatever this machine can get,$(BIN)/kvbench servers install --available)

# Tests of pages open them in Chromium. Without it, and without the right to install it, they are skipped.
browser:
	@if command -v chromium chromium-browser google-chrome >/dev/null; then exit; fi; \
	if [ "$$(id -u)" = 0 ] && command -v apt-get >/dev/null; then \
	  echo "== getting Chromium, for the tests of pages"; \
	  { apt-get update -qq && apt-get install -qq -y --no-install-recommends chromium; } >/dev/null && exit; \
	fi; \
	echo "== no Chromium, so pages are not tested in a browser; on Debian, as root: apt-get install chromium" >&2

demo: $(VENV)/.run-packages
	@$(BIN)/python -m kvbench.demo

lint: $(VENV)/.test-packages
	$(call timed,lint: ruff,$(BIN)/ruff check .)
	$(call timed,lint: mypy,$(BIN)/mypy)
	$(call timed,lint: import contracts,$(BIN)/lint-imports --no-logo 2>&1 | tail -n 12)

test:
	@: >$(TIMES); code=0; $(MAKE) --no-print-directory test-groups || code=$$?; \
	echo "== where the time went"; cat $(TIMES); printf '%5d s  in all\n' $$SECONDS; exit $$code

test-groups: test-setup test-interpreted test-bounds test-compiled

# Side by side, since each mostly waits for downloads or keeps one core busy.
AGAIN := $(MAKE) --no-print-directory
test-setup:
	@$(AGAIN) browser & $(AGAIN) $(VENV)/.run-packages || code=$$?; wait $$!; exit $${code:-0}
	@$(AGAIN) servers & $(AGAIN) lint || code=$$?; wait $$!; exit $${code:-0}

docs: $(VENV)/.run-packages
	@$(BIN)/python -m kvbench.manual

# Where it is set, each of the hundreds of processes that tests start would compile all modules anew, and pytest its tests.
unexport PYTHONDONTWRITEBYTECODE

# `make -j` would let the groups take each other's cores.
.NOTPARALLEL:

unit: $(VENV)/.test-packages
	$(call timed,unit tests compiled,$(UNIT_TESTS))

long: servers $(VENV)/.test-packages
	$(call timed,long tests,$(BIN)/python -m pytest -v -m long)

test-compiled: $(VENV)/.test-packages
	$(call timed,kernels compiled,$(BIN)/python -m kvbench.compiling)
	$(call timed,tests compiled,$(WHOLE_TESTS))

test-interpreted: $(VENV)/.test-packages
	$(call timed,unit tests interpreted,NUMBA_DISABLE_JIT=1 $(INTERPRETED_TESTS))

cover: $(VENV)/.test-packages
	NUMBA_DISABLE_JIT=1 $(TESTS) -n 2 -m "not slow" --cov --cov-report=term

test-bounds: $(VENV)/.test-packages
	$(call timed,unit tests with bounds checks,NUMBA_BOUNDSCHECK=1 $(BOUNDS_TESTS))

# The last release (docs/formats.md).
RELEASE := 30c7af4
# Started in the files of either, so that Python finds kvbench there.
STORE := command=$(abspath $(BIN))/python -m kvbench serve --listen {address} --data-dir {data}
FAIL := throughput:10% server-cpu:10%
gate: $(VENV)/.run-packages
	@$(BIN)/kvbench gate put $(FAIL:%=--fail %) --baseline 'etcd?name=release $(RELEASE),commit=$(RELEASE),$(STORE)' \
	  --candidate 'etcd?name=working tree,$(STORE)'

SEEDS := 20000
soak: $(VENV)/.run-packages
	$(BIN)/python -m kvbench.sim --count $(SEEDS)

kernels: $(VENV)/.run-packages
	@$(BIN)/python -m kvbench.compiling --fresh

wheel: $(VENV)/.run-packages
	@rm -f dist/kvbench-*.whl
	@$(BIN)/python -m kvbench.wheel dist
	@ls -sh dist/kvbench-*.whl

bench: $(VENV)/.test-packages
	$(BIN)/python -m pytest -q tests/bench --benchmark-enable --benchmark-only
	$(BIN)/kvbench calibrate

clean:
	rm -rf $(VENV) build dist *.egg-info .pytest_cache .mypy_cache .ruff_cache .hypothesis .import_linter_cache
	rm -rf .benchmarks .coverage .coverage.* $(TIMES) results/demo
	find . -name __pycache__ -type d -prune -exec rm -rf {} +
