# write a duration from 10ms to 24h
apiVersion: byzantine.dev/v1alpha1
kind: ByzantineService
metadata:
  name: refused
spec:
  app: {image: wallet:1, timeout: 1ms}
