# without a trailing slash or a default port
apiVersion: byzantine.dev/v1alpha1
kind: ByzantineService
metadata:
  name: refused
spec:
  app: {image: wallet:1}
  service: {gateways: ["https://r0.example:443"]}
