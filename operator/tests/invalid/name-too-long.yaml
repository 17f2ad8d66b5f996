# metadata.name must have 1 to 40 characters from a-z, 0-9 and -
apiVersion: byzantine.dev/v1alpha1
kind: ByzantineService
metadata:
  name: aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa
spec:
  app: {image: wallet:1}
