# a restore replaces everything
apiVersion: byzantine.dev/v1alpha1
kind: ByzantineService
metadata:
  name: refused
spec:
  app: {image: wallet:1, files: [{secret: s, mountPath: /data/keys}], command: [/wallet], state: {type: Directory, path: /data}}
