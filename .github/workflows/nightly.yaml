# The parts of make nightly, and known vulnerabilities. nightly-release builds all platforms.
name: nightly
on:
  schedule:
    - cron: 17 2 * * *
  workflow_dispatch:
permissions:
  contents: read
jobs:
  check:
    strategy:
      fail-fast: false
      matrix:
        steps:
          - nightly-race
          - nightly-e2e
          - nightly-release
          - nightly-sim
          - nightly-deliveries
          - nightly-fuzz
          - nightly-kubernetes
          - newest
          - host-loss
          - handovers
          - procedures
          - runbooks
          - cert-manager-test
          - rollout-test
          - vulncheck
    uses: ./.github/workflows/steps.yaml
    with:
      steps: ${{ matrix.steps }}
  # It needs Debian with cgroup v1, which no hosted runner has. The repository's variable KUBEADM_RUNNER names the label of such a runner.
  kubeadm:
    if: vars.KUBEADM_RUNNER != ''
    uses: ./.github/workflows/steps.yaml
    with:
      steps: kubeadm
      runner: ${{ vars.KUBEADM_RUNNER }}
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
      - run: make test test-extended leaselock
