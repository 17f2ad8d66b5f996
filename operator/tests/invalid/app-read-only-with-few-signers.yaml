# a read could miss a finished write
apiVersion: byzantine.dev/v1alpha1
kind: ByzantineService
metadata:
  name: refused
spec:
  replicas: 5
  consensus: {replyQuorum: 3}
  app: {image: wallet:1, determinism: Own, readOnlyPaths: [/accounts]}
