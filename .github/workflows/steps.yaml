# Runs steps of .ci/run on one machine, for the other workflows.
name: steps
on:
  workflow_call:
    inputs:
      steps:
        description: Targets of the Makefile, separated by spaces
        type: string
        required: true
      runner:
        type: string
        default: ubuntu-24.04
permissions:
  contents: read
jobs:
  run:
    name: ${{ inputs.steps }}
    runs-on: ${{ inputs.runner }}
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # tests build earlier releases
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: "1.26"
          check-latest: true
          cache: false # the steps run as root, whose cache is elsewhere
      - name: Install micromamba, for other versions of Kubernetes
        if: contains(inputs.steps, 'kubernetes') || contains(inputs.steps, 'kubeadm')
        uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - name: Run the steps as root
        env:
          STEPS: ${{ inputs.steps }}
        run: |
          read -ra steps <<< "$STEPS"
          sudo -H git config --global --add safe.directory '*'
          sudo -H env "PATH=$PATH" .ci/run "${steps[@]}"
      - name: Keep the traces of failed trials
        if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: store ${{ inputs.steps }}
          path: store
          if-no-files-found: ignore
      - name: Keep the release
        if: inputs.steps == 'release'
        uses: actions/upload-artifact@v4
        with:
          name: release
          path: |
            dist
            !dist/image
