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
          - nightly-fuzz
          - nightly-kubernetes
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
