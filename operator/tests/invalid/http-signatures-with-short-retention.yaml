# signed requests expire five minutes ahead
apiVersion: byzantine.dev/v1alpha1
kind: ByzantineService
metadata:
  name: refused
spec:
  app: {image: wallet:1}
  http: {clientSignatures: true, keyRetention: 5m}
