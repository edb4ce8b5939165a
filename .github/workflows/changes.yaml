# What every change must pass: the steps of .ci/run, on six machines.
name: changes
on:
  push:
    branches: [main]
  pull_request:
  workflow_call:
permissions:
  contents: read
jobs:
  check:
    strategy:
      fail-fast: false
      matrix:
        steps:
          - test test-extended leaselock seeded
          - race
          - e2e chart-test
          - lint kube-storage install-test
          - smoke sim-smoke
          - darwin nightly-darwin
    uses: ./.github/workflows/steps.yaml
    with:
      steps: ${{ matrix.steps }}
