# only entries that are deleted are archived
apiVersion: byzantine.dev/v1alpha1
kind: ByzantineService
metadata:
  name: refused
spec:
  app: {image: wallet:1}
  storage: {ledger: {archive: {claimName: old}}}
