# the size must be a quantity of at least 64Mi
apiVersion: byzantine.dev/v1alpha1
kind: ByzantineService
metadata:
  name: refused
spec:
  app: {image: wallet:1}
  storage: {ledger: {size: big}}
