# can lose acknowledged writes
apiVersion: byzantine.dev/v1alpha1
kind: ByzantineService
metadata:
  name: refused
spec:
  app: {image: wallet:1, state: {replay: Report}}
  outbound: {replays: Block}
