# the launcher has no effect
apiVersion: byzantine.dev/v1alpha1
kind: ByzantineService
metadata:
  name: refused
spec:
  app: {image: wallet:1, command: [/wallet], launcher: true, determinism: Own}
