# One target for each image. By default the programs are compiled in a container, on any host:
#
#   docker build --target operator --tag registry.example/byzantine/operator:dev .
#
# With PROGRAMS=prebuilt the context holds programs that were compiled on the host, laid out by
# xtask/stage-program, and no image is pulled. `cargo xtask images` does this on Linux.

ARG PROGRAMS=compiled
# Needs cargo, a C compiler, binutils, bash and glibc.
ARG RUST_IMAGE=docker.io/library/rust:1.100.1-bookworm
# Must be empty or have the same glibc as the programs, whose libraries are copied over it.
ARG BASE_IMAGE=scratch

FROM ${RUST_IMAGE} AS compile
ARG PROFILE=release
# The commit that `--version` prints. The context has no .git to read it from.
ARG BYZANTINE_COMMIT=
# The Rust image has Debian's compiler, which is older than GCC 16.
ENV BYZANTINE_OLDER_CC=1
WORKDIR /source
COPY . .
RUN --mount=type=cache,id=byzantine-build,target=/cache bash xtask/compile-programs "$PROFILE" /cache /staged

FROM scratch AS compiled
COPY --from=compile /staged /

FROM scratch AS prebuilt
COPY . /

FROM ${PROGRAMS} AS programs

FROM ${BASE_IMAGE} AS base
LABEL org.opencontainers.image.licenses="Apache-2.0" \
      org.opencontainers.image.source="https://byzantine.dev/source"
COPY --from=programs /libraries /
USER 65532:65532

FROM base AS sidecar
LABEL org.opencontainers.image.title="Byzantine sidecar" \
      org.opencontainers.image.description="Gateway, consensus and ledger for one replica of a ByzantineService"
COPY --from=programs /byzantine-sidecar /byzantine-sidecar
ENTRYPOINT ["/byzantine-sidecar"]

FROM base AS operator
LABEL org.opencontainers.image.title="Byzantine operator" \
      org.opencontainers.image.description="Kubernetes operator for ByzantineService resources"
COPY --from=programs /byzantine-operator /byzantine-operator
ENTRYPOINT ["/byzantine-operator"]

FROM base AS sidecar-test
LABEL org.opencontainers.image.title="Byzantine sidecar for tests" \
      org.opencontainers.image.description="Sidecar with fault injection; not for production"
COPY --from=programs /byzantine-sidecar-test /byzantine-sidecar-test
ENTRYPOINT ["/byzantine-sidecar-test"]

# An empty /tmp, made without a shell.
FROM scratch AS temporary
WORKDIR /tmp

FROM base AS byz
LABEL org.opencontainers.image.title="byz" \
      org.opencontainers.image.description="CLI that calls a Byzantine service and verifies its responses"
# For large bodies. Users mount their root certificates: those of the build host may be private ones.
COPY --from=temporary --chmod=1777 / /
COPY --from=programs /byz /byz
ENTRYPOINT ["/byz"]

FROM base AS e2e
LABEL org.opencontainers.image.title="Byzantine end-to-end tool" \
      org.opencontainers.image.description="In-cluster helper for the end-to-end tests; not for production"
COPY --from=programs /byzantine-e2e-tool /byzantine-e2e-tool
ENTRYPOINT ["/byzantine-e2e-tool"]

FROM base AS bank
LABEL org.opencontainers.image.title="Bank" \
      org.opencontainers.image.description="Example app that settles orders with other banks, and its courier"
COPY --from=programs /bank /bank
ENTRYPOINT ["/bank"]
CMD ["--data", "/data"]

FROM base AS index
LABEL org.opencontainers.image.title="Index" \
      org.opencontainers.image.description="Example app that ranks providers by audits and evidence"
COPY --from=programs /index /index
ENTRYPOINT ["/index"]

FROM base AS wallet
LABEL org.opencontainers.image.title="Wallet" \
      org.opencontainers.image.description="Example app that keeps account balances in SQLite"
COPY --from=programs /wallet /wallet
ENTRYPOINT ["/wallet"]
# The wallet listens on 127.0.0.1, where only its sidecar reaches it. The example manifest mounts the
# app's volume at /data.
CMD ["--data", "/data"]

# The wallet's next release, with another database schema, for trying an upgrade.
FROM wallet AS wallet-v2
ENV WALLET_SCHEMA=2
