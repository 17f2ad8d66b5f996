# a variable name must consist of letters, digits and _
apiVersion: byzantine.dev/v1alpha1
kind: ByzantineService
metadata:
  name: refused
spec:
  app: {image: wallet:1, env: [{name: 1A, value: b}]}
