# a variable cannot have both value and valueFrom
apiVersion: byzantine.dev/v1alpha1
kind: ByzantineService
metadata:
  name: refused
spec:
  app: {image: wallet:1, env: [{name: A, value: b, valueFrom: {fieldRef: {fieldPath: metadata.name}}}]}
