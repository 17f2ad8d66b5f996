# a read-only path is one literal, absolute path
apiVersion: byzantine.dev/v1alpha1
kind: ByzantineService
metadata:
  name: refused
spec:
  app: {image: wallet:1, determinism: Own, readOnlyPaths: ["/accounts/*"]}
