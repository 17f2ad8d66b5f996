# only the data of a Directory app can be changed by a command, or purged
apiVersion: byzantine.dev/v1alpha1
kind: ByzantineService
metadata:
  name: refused
spec:
  app: {image: x}
  purge: {ticket: t1}
