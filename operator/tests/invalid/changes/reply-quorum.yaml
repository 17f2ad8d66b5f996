# consensus.replyQuorum is immutable
apiVersion: byzantine.dev/v1alpha1
kind: ByzantineService
metadata:
  name: refused
spec:
  app: {image: wallet:1}
  replicas: 5
---
apiVersion: byzantine.dev/v1alpha1
kind: ByzantineService
metadata:
  name: refused
spec:
  app: {image: wallet:1}
  replicas: 5
  consensus: {replyQuorum: 4}
