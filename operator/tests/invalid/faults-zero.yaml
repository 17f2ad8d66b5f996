# a service that tolerates no fault has one replica
apiVersion: byzantine.dev/v1alpha1
kind: ByzantineService
metadata:
  name: refused
spec:
  app: {image: wallet:1}
  faultTolerance: 0
  replicas: 4
