# the launcher replaces the image's entrypoint
apiVersion: byzantine.dev/v1alpha1
kind: ByzantineService
metadata:
  name: refused
spec:
  app: {image: wallet:1, state: {type: Directory, path: /data}}
