name: CI

on:
  push:
    branches: [main]
    tags: ["v*"]
  pull_request:

permissions:
  contents: read

jobs:
  # The checks, the quick tests, and a choice of the slow ones that fits into 45 minutes.
  linux:
    strategy:
      fail-fast: false
      matrix:
        # The tests of the CDDL schemas run on 3.11, since pycddl has no wheels from 3.14 on.
        python: ["3.11", "3.15"]
    uses: ./.github/workflows/linux.yml
    with:
      python: ${{ matrix.python }}

  # A release needs the full suite.
  all-tests:
    if: github.ref_type == 'tag'
    uses: ./.github/workflows/linux.yml
    with:
      run: .ci/run test-all

  release:
    if: github.ref_type == 'tag'
    needs: [linux, all-tests]
    uses: ./.github/workflows/linux.yml
    with:
      run: apt-get update -q && apt-get install -y -q nsis && make installer dist

  # docs/systems.md says what has been tried on these.
  other-systems:
    strategy:
      fail-fast: false
      matrix:
        os: [macos-latest, windows-latest]
        python: ["3.11", "3.13"]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-python@v6
        with:
          python-version: ${{ matrix.python }}
      - if: runner.os != 'Windows'
        run: bash .ci/run
      - if: runner.os == 'Windows'
        shell: bash
        run: |
          python -m venv .venv
          .venv/Scripts/python -m pip install --require-hashes -r requirements/dev.txt
          .venv/Scripts/python -m pip install --no-deps --no-build-isolation --editable .
          .venv/Scripts/python -m tests.windows
