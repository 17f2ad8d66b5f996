# a Directory app's restart point
apiVersion: byzantine.dev/v1alpha1
kind: ByzantineService
metadata:
  name: refused
spec:
  app: {image: wallet:1, state: {restartAtMost: 9000}}
