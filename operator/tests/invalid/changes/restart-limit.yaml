# restartAtMost is immutable
apiVersion: byzantine.dev/v1alpha1
kind: ByzantineService
metadata:
  name: refused
spec:
  app: {image: wallet:1, command: [/wallet], state: {type: Directory, path: /data, restartAtMost: 9000}}
---
apiVersion: byzantine.dev/v1alpha1
kind: ByzantineService
metadata:
  name: refused
spec:
  app: {image: wallet:1, command: [/wallet], state: {type: Directory, path: /data, restartAtMost: 8000}}
