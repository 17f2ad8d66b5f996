# a Durable app must report the last request that it applied
apiVersion: byzantine.dev/v1alpha1
kind: ByzantineService
metadata:
  name: refused
spec:
  app: {image: wallet:1, state: {type: Durable, mountPath: /data}}
