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
    timeout-minutes: 240
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # tests build earlier releases
          persist-credentials: false
      - uses: actions/setup-go@v6
        id: go
        with:
          go-version: "1.26"
          check-latest: true
          cache: false # it has one key for all jobs, which compile different things
      - name: Keep Go's build cache between runs
        if: inputs.steps != 'release'
        uses: actions/cache@v4
        with:
          path: ${{ runner.temp }}/go-build
          key: go-build ${{ inputs.runner }} ${{ steps.go.outputs.go-version }} ${{ inputs.steps }} ${{ hashFiles('**/go.sum') }}
      - name: Install micromamba, for fixed versions of clients and of Kubernetes
        uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - name: Run the steps as root
        env:
          STEPS: ${{ inputs.steps }}
        run: |
          read -ra steps <<< "$STEPS"
          sudo -H git config --global --add safe.directory '*'
          sudo -H env "PATH=$PATH" "GOCACHE=$RUNNER_TEMP/go-build" .ci/run "${steps[@]}"
      - name: Let the actions read what root wrote
        if: always()
        run: sudo chown -R "$(id -u):$(id -g)" . "$RUNNER_TEMP"
      - name: Keep the evidence of a failure
        if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: store ${{ inputs.steps }}
          path: |
            store
            bin/kubeadm/logs
            **/testdata/fuzz
          if-no-files-found: ignore
      - name: Keep the release
        if: inputs.steps == 'release'
        uses: actions/upload-artifact@v4
        with:
          name: release
          path: |
            dist
            !dist/image
