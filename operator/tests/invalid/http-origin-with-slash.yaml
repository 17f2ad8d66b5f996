# write scheme and host without a trailing slash
apiVersion: byzantine.dev/v1alpha1
kind: ByzantineService
metadata:
  name: refused
spec:
  app: {image: wallet:1}
  http: {cors: {allowOrigins: ["https://example.org/"]}}
