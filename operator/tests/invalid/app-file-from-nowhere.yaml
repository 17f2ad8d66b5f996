# exactly one of configMap and secret is required
apiVersion: byzantine.dev/v1alpha1
kind: ByzantineService
metadata:
  name: refused
spec:
  app: {image: wallet:1, files: [{mountPath: /etc/a}]}
