# only the preloaded library can block connections
apiVersion: byzantine.dev/v1alpha1
kind: ByzantineService
metadata:
  name: refused
spec:
  app: {image: wallet:1, determinism: Own}
  outbound: {direct: Block}
