# faulty replicas requires at least 3f+1 replicas
apiVersion: byzantine.dev/v1alpha1
kind: ByzantineService
metadata:
  name: refused
spec:
  app: {image: wallet:1}
  faultTolerance: 2
  replicas: 6
