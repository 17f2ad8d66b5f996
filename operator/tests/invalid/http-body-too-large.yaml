# spec.http.maxBodyBytes in body should be less than or equal to 1073741824
apiVersion: byzantine.dev/v1alpha1
kind: ByzantineService
metadata:
  name: refused
spec:
  app: {image: wallet:1}
  http: {maxBodyBytes: 2000000000}
