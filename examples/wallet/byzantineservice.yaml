# The wallet on four replicas. It tolerates one crashed or malicious replica.
apiVersion: byzantine.dev/v1alpha1
kind: ByzantineService
metadata:
  name: wallet
  namespace: default
spec:
  # With history: Bounded, old entries are pruned, so the ledger does not fill its volume.
  storage: {ledger: {history: Bounded}}
  app:
    image: registry.invalid/byzantine/wallet:dev
    # Only `byz run` uses this. It sets PORT, and looks for the program next to byz, then in PATH.
    local: {command: [wallet, --data, "{data}"]}
    port: 8080
    healthPath: /healthz
    # The server is hyper, which enforces the framing of its responses.
    connections: Reuse
    # GET changes nothing here, so clients may ask for these to be answered without ordering.
    readOnlyPaths: [/accounts, /balances, /statements, /total]
    state:
      type: Durable
      appliedPath: /byzantine/applied
      # GET exports the whole state and PUT replaces it. A replica that loses its data is rebuilt
      # from a snapshot, so the ledger can prune bodies after storage.ledger.keepBodies.
      snapshotPath: /byzantine/snapshot
      mountPath: /data
