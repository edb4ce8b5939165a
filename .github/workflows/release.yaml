# A tag such as v1.2.3 makes a draft release, once its commit has passed the checks.
name: release
on:
  push:
    tags: [v*]
permissions:
  contents: read
jobs:
  changes:
    uses: ./.github/workflows/changes.yaml
  build:
    strategy:
      matrix:
        steps: [vulncheck, release]
    uses: ./.github/workflows/steps.yaml
    with:
      steps: ${{ matrix.steps }}
  draft:
    needs: [changes, build]
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v5
        with:
          name: release
          path: dist
      - name: Check that the binary has the version of the tag
        run: |
          tar -xzf dist/*_linux_amd64.tar.gz --strip-components=1
          test "$(./leasehold version -o json | jq -r .version)" = "$GITHUB_REF_NAME"
      - name: Make the draft
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: gh release create "$GITHUB_REF_NAME" dist/* --draft --verify-tag --title "$GITHUB_REF_NAME" --notes "See CHANGELOG.md."
