# spec.outbound.databasePorts
apiVersion: byzantine.dev/v1alpha1
kind: ByzantineService
metadata:
  name: refused
spec:
  app: {image: wallet:1}
  outbound: {databasePorts: [0]}
