# Runs all shares of .ci/run for every change. The nightly and release workflows call it too.
name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:
    inputs:
      nightly-step:
        description: A step of `cargo xtask nightly` to run instead of CI
        type: string
        default: ""
      full:
        description: Run the full tier of CI instead of the short one
        type: boolean
        default: false

permissions:
  contents: read

defaults:
  run:
    # Naming the shell turns on pipefail.
    shell: bash

jobs:
  # Builds the programs and the tests once for all shares.
  build:
    if: ${{ !inputs.nightly-step && !inputs.full }}
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0
          persist-credentials: false
      - name: Date the sources back, so that Cargo accepts the cached build of this commit
        run: find . -exec touch --no-dereference --date=2020-01-01 {} +
      - uses: actions/cache@v5
        with:
          # Never fall back to another commit: with these dates, Cargo would miss the changes.
          key: build-${{ github.sha }}
          path: |
            ~/.cargo/registry
            target
      - uses: ./.github/actions/runtimes
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - name: Free disk space
        run: sudo rm -rf /usr/local/lib/android /usr/share/dotnet
      - name: Build
        env:
          BYZANTINE_SUDO: "1"
        run: .ci/run programs

  # One job for each share, or a single one for the full tier or a nightly step. Without the cached
  # build, a job builds for itself, so a failed build fails these jobs too.
  run:
    needs: build
    if: ${{ !cancelled() }}
    strategy:
      fail-fast: false
      matrix:
        share: ${{ fromJSON((inputs.nightly-step || inputs.full) && '["none"]' || '["0", "1", "2", "3", "4", "5", "6", "7", "8", "9"]') }}
    runs-on: ubuntu-24.04
    timeout-minutes: ${{ (inputs.nightly-step || inputs.full) && 360 || 90 }}
    env:
      STEP: ${{ inputs.nightly-step }}
      # The default fills more disk than a runner has.
      BYZANTINE_FLOOD_SECONDS: "30"
      FULL: ${{ inputs.full && '--full' || '' }}
      SHARE: ${{ matrix.share != 'none' && matrix.share || '' }}
    steps:
      - uses: actions/checkout@v7
        with:
          # Earlier releases are built from the history.
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/runtimes
      - uses: azure/setup-helm@v5
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - name: Free disk space
        run: sudo rm -rf /usr/local/lib/android /usr/share/dotnet
      - name: Date the sources back, so that Cargo accepts the cached build of this commit
        if: ${{ matrix.share != 'none' }}
        run: find . -exec touch --no-dereference --date=2020-01-01 {} +
      - uses: actions/cache/restore@v5
        if: ${{ matrix.share != 'none' }}
        with:
          key: build-${{ github.sha }}
          path: |
            ~/.cargo/registry
            target
      - name: Allow unprivileged user namespaces
        run: sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
      - name: Start kind, with a route to its pods for Prometheus
        if: ${{ !inputs.nightly-step || startsWith(inputs.nightly-step, 'e2e') }}
        run: |
          kind create cluster --wait 120s --config e2e/kind-one-node.yaml
          node=$(docker inspect --format '{{.NetworkSettings.Networks.kind.IPAddress}}' byzantine-control-plane)
          sudo ip route add 10.244.0.0/16 via "$node"
      - name: Check for Docker and kind, with which these steps create their own clusters
        if: ${{ startsWith(inputs.nightly-step, 'kind-') }}
        run: |
          docker buildx version && kind version && kubectl version --client
          # The defaults are too low for four nodes.
          sudo sysctl fs.inotify.max_user_instances=512 fs.inotify.max_user_watches=524288
      - name: Run the checks
        env:
          BYZANTINE_SUDO: "1"
        run: .ci/run ${STEP:+nightly "$STEP"} ${FULL:+"$FULL"} ${SHARE:+--share "$SHARE"}
      - uses: actions/upload-artifact@v7
        if: ${{ !cancelled() }}
        with:
          name: logs-${{ inputs.nightly-step || (inputs.full && 'full') || matrix.share }}
          path: target/logs

  # The steps that depend on the processor. The full tier only emulates arm64.
  arm64:
    if: ${{ !inputs.nightly-step }}
    runs-on: ubuntu-24.04-arm
    timeout-minutes: ${{ inputs.full && 240 || 90 }}
    env:
      FULL: ${{ inputs.full && '--full' || '' }}
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: ./.github/actions/runtimes
      - uses: azure/setup-helm@v5
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - name: Allow unprivileged user namespaces
        run: sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
      - name: Run the checks
        env:
          BYZANTINE_SUDO: "1"
        run: >-
          .ci/run ${FULL:+"$FULL"} tests fixtures acceptance commands demo
          preload-musl preload-runtimes preload-container launcher-musl launcher-go go-servers
      - uses: actions/upload-artifact@v7
        if: ${{ !cancelled() }}
        with:
          name: logs-arm64
          path: target/logs
