apiVersion: byzantine.dev/v1alpha1
kind: ByzantineService
metadata:
  name: streaming
spec:
  app:
    image: local
    command: [python3, app.py]
    state: {type: Directory, path: /data}
  http:
    unorderedPaths: [/events, /open]
