# Takes over the Deployment `packages`, with its Service and the files on its volume.
apiVersion: byzantine.dev/v1alpha1
kind: ByzantineService
metadata:
  name: packages
spec:
  workloadRef:
    name: packages
  app:
    state:
      type: Directory
      path: /data
  storage: {ledger: {history: Bounded}}
