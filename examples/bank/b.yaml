# Bank B, where receivers have their wallets. See docs/guides/banks.md.
apiVersion: byzantine.dev/v1alpha1
kind: ByzantineService
metadata:
  name: bank
  namespace: bank-b
spec:
  app:
    image: registry.invalid/byzantine/bank:dev
    args: [--data, /data]
    # Only `byz run` uses this. It sets PORT, and looks for the program next to byz, then in PATH.
    local: {command: [bank, --data, "{data}"]}
    port: 8080
    healthPath: /healthz
    # The server is hyper, which enforces the framing of its responses.
    connections: Reuse
    env:
      # Replace the value with the public key that `byz keygen --client FILE` prints.
      - name: BANK_ADMINISTRATOR
        value: "ADMINISTRATOR_KEY"
    state:
      type: Durable
      appliedPath: /byzantine/applied
      snapshotPath: /byzantine/snapshot
      mountPath: /data
  storage: {ledger: {history: Bounded}}
  http:
    clientSignatures: true
    maxBodyBytes: 8388608
  service:
    # The page rotates through these. They suit `kubectl port-forward`; in production, list the
    # HTTPS origins that lead to the Services bank-0-http to bank-3-http.
    gateways:
      - http://localhost:15280
      - http://localhost:15290
      - http://localhost:15300
      - http://localhost:15310
