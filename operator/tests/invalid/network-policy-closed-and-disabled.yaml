# nothing closes the gateway
apiVersion: byzantine.dev/v1alpha1
kind: ByzantineService
metadata:
  name: refused
spec:
  app: {image: wallet:1}
  networkPolicy: {enabled: false, gateway: Closed}
