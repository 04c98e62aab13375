name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  # CI runs only a choice of the slow tests. This runs them all.
  all:
    uses: ./.github/workflows/linux.yml
    with:
      run: .ci/run test-all
  long:
    uses: ./.github/workflows/linux.yml
    with:
      run: .ci/run test-long
  jitter:
    uses: ./.github/workflows/linux.yml
    with:
      run: PKN_JITTER=1 .ci/run test
  newest-dependencies:
    uses: ./.github/workflows/linux.yml
    with:
      run: make lock ARGS=--upgrade && .ci/run test-all
