# it is not the name of a PersistentVolumeClaim
apiVersion: byzantine.dev/v1alpha1
kind: ByzantineService
metadata:
  name: refused
spec:
  app: {image: wallet:1}
  storage: {ledger: {history: Bounded, archive: {claimName: /mnt/archive}}}
