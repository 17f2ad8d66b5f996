# the size must be at least 64Mi, written as a whole number
apiVersion: byzantine.dev/v1alpha1
kind: ByzantineService
metadata:
  name: refused
spec:
  app: {image: wallet:1}
  storage: {ledger: {size: 1Mi}}
