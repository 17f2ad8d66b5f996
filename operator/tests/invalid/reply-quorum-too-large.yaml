# a proof needs at least 2f+1 signers
apiVersion: byzantine.dev/v1alpha1
kind: ByzantineService
metadata:
  name: refused
spec:
  app: {image: wallet:1}
  consensus: {replyQuorum: 4}
