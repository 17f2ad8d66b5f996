# requests run one at a time
apiVersion: byzantine.dev/v1alpha1
kind: ByzantineService
metadata:
  name: refused
spec:
  app: {image: wallet:1, concurrentReads: true, command: [/wallet], state: {type: Directory, path: /data}}
