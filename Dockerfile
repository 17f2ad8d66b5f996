# All images, a target each. `cargo xtask images` puts the programs and their C library beside each
# other, builds from there, and needs nothing from a registry.

FROM scratch AS base
LABEL org.opencontainers.image.licenses="Apache-2.0" \
      org.opencontainers.image.source="https://byzantine.dev/source"
COPY libraries /
USER 65532:65532

FROM base AS sidecar
LABEL org.opencontainers.image.title="Byzantine sidecar" \
      org.opencontainers.image.description="One replica of a Byzantine service: gateway, agreement, ledger"
COPY byzantine-sidecar /byzantine-sidecar
ENTRYPOINT ["/byzantine-sidecar"]

FROM base AS operator
LABEL org.opencontainers.image.title="Byzantine operator" \
      org.opencontainers.image.description="Turns ByzantineService resources into replicas that agree"
COPY byzantine-operator /byzantine-operator
ENTRYPOINT ["/byzantine-operator"]

FROM base AS sidecar-test
LABEL org.opencontainers.image.title="Byzantine sidecar for tests" \
      org.opencontainers.image.description="A sidecar that lies or is cut off on demand; never for production"
COPY byzantine-sidecar-test /byzantine-sidecar-test
ENTRYPOINT ["/byzantine-sidecar-test"]

FROM base AS byz
LABEL org.opencontainers.image.title="byz" \
      org.opencontainers.image.description="Asks a Byzantine service and verifies its answers"
COPY byz /byz
ENTRYPOINT ["/byz"]

FROM base AS e2e
LABEL org.opencontainers.image.title="Byzantine end-to-end tool" \
      org.opencontainers.image.description="What end-to-end stories cannot do from outside a cluster; never for production"
COPY byzantine-e2e-tool /byzantine-e2e-tool
ENTRYPOINT ["/byzantine-e2e-tool"]

FROM base AS wallet
LABEL org.opencontainers.image.title="Wallet" \
      org.opencontainers.image.description="The example app: balances in one SQLite file, sums that never change"
COPY wallet /wallet
ENTRYPOINT ["/wallet"]
# The kubelet asks for its health from outside the pod's loopback; a NetworkPolicy keeps others away.
# Its volume is mounted at /data, as the example manifest has it.
CMD ["--listen", "0.0.0.0", "--data", "/data"]
