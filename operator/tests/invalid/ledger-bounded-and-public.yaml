# a public ledger serves every entry
apiVersion: byzantine.dev/v1alpha1
kind: ByzantineService
metadata:
  name: refused
spec:
  app: {image: wallet:1}
  http: {publicLedger: true}
  storage: {ledger: {history: Bounded}}
