# a Secret's key must have
apiVersion: byzantine.dev/v1alpha1
kind: ByzantineService
metadata:
  name: refused
spec:
  app: {image: wallet:1}
  outbound:
    paths: [/pay]
    upstreams:
      - name: pay
        env: PAY
        url: https://pay.example
        credential: {header: Authorization, secretKeyRef: {name: pay, key: a b}}
