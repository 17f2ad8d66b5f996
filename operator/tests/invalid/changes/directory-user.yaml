# runAsUser cannot change with Directory state
apiVersion: byzantine.dev/v1alpha1
kind: ByzantineService
metadata:
  name: refused
spec:
  app: {image: wallet:1, command: [/wallet], state: {type: Directory, path: /data}}
---
apiVersion: byzantine.dev/v1alpha1
kind: ByzantineService
metadata:
  name: refused
spec:
  app: {image: wallet:1, securityContext: {runAsUser: 1000}, command: [/wallet], state: {type: Directory, path: /data}}
