# Publishes a release for a tag such as v0.2.0: images and chart to the GitHub container registry,
# and the release folder of each architecture to the repository's releases.
name: Release

on:
  push:
    tags: ["v[0-9]+.[0-9]+.[0-9]+*"]

permissions:
  contents: read

concurrency: release

defaults:
  run:
    # Naming the shell turns on pipefail.
    shell: bash

jobs:
  ci:
    uses: ./.github/workflows/ci.yaml
    with:
      full: true

  upgrades:
    uses: ./.github/workflows/ci.yaml
    with:
      nightly-step: releases

  build:
    needs: [ci, upgrades]
    strategy:
      matrix:
        include:
          - {architecture: amd64, runner: ubuntu-24.04}
          - {architecture: arm64, runner: ubuntu-24.04-arm}
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 90
    env:
      ARCHITECTURE: ${{ matrix.architecture }}
      # The oldest glibc on which the programs must start, and a system that has it.
      GLIBC: "2.34"
      OLDEST_SYSTEM: docker.io/library/almalinux:9
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: azure/setup-helm@v5
      - name: Install the pinned Rust toolchain
        run: rustup toolchain install
      - name: Check that the tag is the workspace's version
        run: |
          version=$(cargo metadata --locked --no-deps --format-version 1 |
            jq -r '.packages[] | select(.name == "byz") | .version')
          if [ "v$version" != "$GITHUB_REF_NAME" ]; then
            echo "::error::The tag is $GITHUB_REF_NAME, but Cargo.toml has version $version."
            exit 1
          fi
      - name: Compile the programs against the oldest glibc
        run: |
          docker run --rm --volume "$PWD:/source:ro" --workdir /source \
            --volume "$(rustc --print sysroot):/rust:ro" --volume "$RUNNER_TEMP/build:/build" \
            --env "BYZANTINE_COMMIT=$(git rev-parse HEAD)" --env BYZANTINE_OLDER_CC=1 \
            "$OLDEST_SYSTEM" bash -ec '
              dnf install --assumeyes gcc make git-core
              PATH=/rust/bin:$PATH cargo build --locked --workspace --profile dist --target-dir /build \
                --bin byz --bin byzantine-operator --bin byzantine-sidecar --bin wallet'
      - name: Build the release folder, and call a replicated app with it
        run: |
          folder=byzantine-${GITHUB_REF_NAME#v}-linux-$ARCHITECTURE
          cargo xtask release --registry "ghcr.io/${GITHUB_REPOSITORY,,}" --output "target/$folder" \
            --programs "$RUNNER_TEMP/build/dist" --glibc "$GLIBC"
          docker run --rm --init --volume "$PWD:/source:ro" "$OLDEST_SYSTEM" \
            bash /source/xtask/try-release "/source/target/$folder"
          tar --create --gzip --file "$folder.tar.gz" --directory target "$folder"
      - uses: actions/upload-artifact@v7
        with:
          name: release-${{ matrix.architecture }}
          path: byzantine-*.tar.gz
          if-no-files-found: error

  publish:
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: write
      packages: write
    steps:
      - uses: actions/download-artifact@v8
        with:
          pattern: release-*
          merge-multiple: true
      - uses: azure/setup-helm@v5
      - name: Unpack and check the release folders
        run: |
          echo "VERSION=${GITHUB_REF_NAME#v}" >>"$GITHUB_ENV"
          echo "REGISTRY=ghcr.io/${GITHUB_REPOSITORY,,}" >>"$GITHUB_ENV"
          for archive in byzantine-*.tar.gz; do
            tar --extract --file "$archive"
            (cd "${archive%.tar.gz}" && sha256sum --check --quiet SHA256SUMS)
          done
      - name: Log in to the registry
        env:
          TOKEN: ${{ github.token }}
        run: |
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$TOKEN"
          helm registry login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$TOKEN"
      - name: Push the images
        run: |
          for archive in "byzantine-$VERSION-linux-amd64"/images/*.tar; do
            name=$(basename "$archive" .tar)
            image=$REGISTRY/$name:$VERSION
            for architecture in amd64 arm64; do
              docker load --input "byzantine-$VERSION-linux-$architecture/images/$name.tar"
              docker tag "$image" "$image-$architecture"
              docker push "$image-$architecture"
            done
            docker buildx imagetools create --tag "$image" "$image-amd64" "$image-arm64"
          done
      - name: Push the chart
        run: helm push "byzantine-$VERSION-linux-amd64/byzantine-operator-$VERSION.tgz" "oci://$REGISTRY/charts"
      - name: Create the release
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: |
          sha256sum byzantine-*.tar.gz >SHA256SUMS
          gh release create "$GITHUB_REF_NAME" --verify-tag --generate-notes \
            --prerelease=${{ contains(github.ref_name, '-') }} byzantine-*.tar.gz SHA256SUMS
