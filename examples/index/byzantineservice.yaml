# An index of providers on four replicas. Anybody can replay its ledger.
apiVersion: byzantine.dev/v1alpha1
kind: ByzantineService
metadata:
  name: index
  namespace: default
spec:
  app:
    image: registry.invalid/byzantine/index:dev
    local: {command: [index]}
    port: 8080
    healthPath: /healthz
    # The server is hyper, which enforces the framing of its responses.
    connections: Reuse
    env:
      # The public keys from `byz keygen --client`, separated by commas. Publish them with the policy:
      # a replay needs the same list, so it must never change. The index does not start without one.
      - {name: INDEX_AUDITORS, value: replace-this-with-public-keys}
      # The key that may accept the recoveries of providers. Publish it too. Set it from the start:
      # a change of `env` is a switch, after which nobody can replay the index.
      # - {name: INDEX_ADMINISTRATOR, value: replace-this-with-a-public-key}
    # The index takes the time from Byzantine-Time, and draws no random numbers.
    determinism: Own
    state:
      type: Memory
      snapshotPath: /byzantine/snapshot
  http:
    clientSignatures: true
    publicLedger: true
    maxBodyBytes: 1048576
