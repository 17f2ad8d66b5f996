# it describes the snapshots at
apiVersion: byzantine.dev/v1alpha1
kind: ByzantineService
metadata:
  name: refused
spec:
  app: {image: wallet:1, state: {type: Memory, exactSnapshots: true}}
