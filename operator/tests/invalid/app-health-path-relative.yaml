# the path must be absolute and have no query, dot segments or spaces
apiVersion: byzantine.dev/v1alpha1
kind: ByzantineService
metadata:
  name: refused
spec:
  app: {image: wallet:1, healthPath: healthz}
