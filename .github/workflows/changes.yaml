# What every change must pass: the steps of .ci/run, on six machines, and make test on macOS.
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
          - test seeded
          - race
          - e2e chart-test
          - lint kube-storage install-test
          - smoke sim-smoke
          - darwin nightly-darwin
    uses: ./.github/workflows/steps.yaml
    with:
      steps: ${{ matrix.steps }}
  macos:
    name: make test on macOS
    runs-on: macos-15
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # tests build earlier releases
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: "1.26"
          check-latest: true
          cache-dependency-path: |
            go.sum
            cmd/leasehold/leaselock/go.sum
            cmd/leasehold/test/e2e/go.sum
      - run: make test
