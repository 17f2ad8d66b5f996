apiVersion: byzantine.dev/v1alpha1
kind: ByzantineService
metadata: {name: callers}
spec:
  app: {image: callers}
  http:
    clientSignatures: true
    dropRequestHeaders: [x-dropped]
    unorderedPaths: [/unordered]
