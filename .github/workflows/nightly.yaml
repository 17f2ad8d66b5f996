# Runs the full tier of CI, and each step of `cargo xtask nightly` in its own job: together they
# exceed a job's time limit.
# ci.yaml provides Docker and kind to the steps whose names start with e2e or kind.
name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

concurrency: nightly

jobs:
  full:
    uses: ./.github/workflows/ci.yaml
    with:
      full: true

  list:
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    outputs:
      names: ${{ steps.list.outputs.names }}
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - name: List the steps
        id: list
        shell: bash
        run: |
          rustup toolchain install
          names=$(cargo xtask nightly --list | jq -Rnc '[inputs | split(" ")[0]]')
          echo "names=$names" >>"$GITHUB_OUTPUT"

  step:
    needs: list
    strategy:
      fail-fast: false
      max-parallel: 10
      matrix:
        name: ${{ fromJSON(needs.list.outputs.names) }}
    uses: ./.github/workflows/ci.yaml
    with:
      nightly-step: ${{ matrix.name }}
