# a ticket is good for one operation
apiVersion: byzantine.dev/v1alpha1
kind: ByzantineService
metadata:
  name: refused
spec:
  app: {image: x, command: [/x], state: {type: Directory, path: /data}}
  exec: {ticket: t1, command: [/x]}
  purge: {ticket: t1}
