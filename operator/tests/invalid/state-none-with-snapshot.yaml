# a stateless app has no state to snapshot
apiVersion: byzantine.dev/v1alpha1
kind: ByzantineService
metadata:
  name: refused
spec:
  app: {image: wallet:1, state: {type: None, snapshotPath: /snapshot}}
