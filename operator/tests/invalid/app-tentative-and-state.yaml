# cannot undo a call
apiVersion: byzantine.dev/v1alpha1
kind: ByzantineService
metadata:
  name: refused
spec:
  app: {image: wallet:1, tentativeExecution: true, determinism: Own}
