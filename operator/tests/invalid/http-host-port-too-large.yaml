# it is not a lower-case host with an optional scheme and port
apiVersion: byzantine.dev/v1alpha1
kind: ByzantineService
metadata:
  name: refused
spec:
  app: {image: wallet:1}
  http: {hosts: ["shop.example:65536"]}
