# it is not the path of a file or directory
apiVersion: byzantine.dev/v1alpha1
kind: ByzantineService
metadata:
  name: refused
spec:
  app: {image: wallet:1, local: {sharedPaths: [""]}}
