# proofs depend on idempotency-key, content-digest
apiVersion: byzantine.dev/v1alpha1
kind: ByzantineService
metadata:
  name: refused
spec:
  app: {image: wallet:1}
  http: {dropRequestHeaders: [content-type]}
