# an object's name must have
apiVersion: byzantine.dev/v1alpha1
kind: ByzantineService
metadata:
  name: refused
spec:
  app: {image: wallet:1, envFrom: [{secretRef: {name: Own}}]}
