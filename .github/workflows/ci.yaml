# Runs .ci/run for every change. The nightly and release workflows call it too.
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
  run:
    runs-on: ubuntu-24.04
    timeout-minutes: ${{ (inputs.nightly-step || inputs.full) && 360 || 90 }}
    env:
      STEP: ${{ inputs.nightly-step }}
      # The default fills more disk than a runner has.
      BYZANTINE_FLOOD_SECONDS: "30"
      FULL: ${{ inputs.full && '--full' || '' }}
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
        run: .ci/run ${STEP:+nightly "$STEP"} ${FULL:+"$FULL"}
      - uses: actions/upload-artifact@v7
        if: ${{ !cancelled() }}
        with:
          name: logs-${{ inputs.nightly-step || 'ci' }}
          path: target/logs

  # The steps that depend on the processor. Those of the first job only emulate arm64.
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
