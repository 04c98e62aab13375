# Every target makes what it needs: a virtual environment from pinned, hashed requirements.
SHELL := /bin/bash
.SHELLFLAGS := -eu -o pipefail -c
VENV := .venv
PYTHON ?= python3
BIN := $(VENV)/bin
STAMP := $(VENV)/.installed
# Tests spend part of their time waiting for daemons, so three keep two cores busy.
WORKERS ?= 3

.PHONY: bytecode demo test test-long test-windows mutants check bench lock docs clean

$(STAMP): requirements/dev.txt pyproject.toml
	$(PYTHON) -m venv $(VENV)
	$(BIN)/python -m pip install --quiet --disable-pip-version-check --require-hashes -r requirements/dev.txt
	$(BIN)/python -m pip install --quiet --disable-pip-version-check --no-deps --no-build-isolation --editable .
	touch $@

# Tests start thousands of processes. Where Python may not write bytecode, each would compile the source again.
bytecode: $(STAMP)
	$(BIN)/python -m compileall -q protocol pknd cli

demo: bytecode
	$(BIN)/python demo/run.py $(if $(DIR),"$(DIR)")

test: bytecode
	$(BIN)/python -m pytest -n $(WORKERS) --dist worksteal -m "not long"

test-long: bytecode
	$(BIN)/python -m pytest -m "hypothesis and not long" --hypothesis-profile=explore --timeout=1800
	PKN_NO_FORKS=1 $(BIN)/python -m pytest -m long --timeout=1800
	PKN_NO_FORKS=1 $(BIN)/python -m pytest -n $(WORKERS) --dist worksteal -m "not long" tests/e2e

test-windows: bytecode
	$(BIN)/python -m tests.windows $(ARGS)

mutants: $(STAMP)
	$(BIN)/python -m tests.mutants --workers $(WORKERS) $(ARGS)

check: $(STAMP)
	$(BIN)/ruff check .
	$(BIN)/ruff format --check .
	$(BIN)/mypy
	$(BIN)/mypy --platform win32 --cache-dir .mypy_cache/win32 protocol pknd cli
	$(BIN)/mypy --platform darwin --cache-dir .mypy_cache/darwin protocol pknd cli
	$(BIN)/lint-imports
	$(BIN)/python -m tests.packaging.licences
	$(BIN)/python tools/docs/generate.py --check

docs: $(STAMP)
	$(BIN)/python tools/docs/generate.py

bench: $(STAMP)
	$(BIN)/python -m bench

lock: $(STAMP)
	$(BIN)/uv pip compile --quiet --universal --python-version 3.11 --generate-hashes --no-strip-extras --extra dev --no-emit-index-url --custom-compile-command "make lock" -o requirements/dev.txt pyproject.toml

clean:
	rm -rf $(VENV) build/wine .mypy_cache .ruff_cache .pytest_cache .hypothesis
