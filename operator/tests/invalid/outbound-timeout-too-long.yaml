# write a duration from 100ms to 30s
apiVersion: byzantine.dev/v1alpha1
kind: ByzantineService
metadata:
  name: refused
spec:
  app: {image: wallet:1}
  outbound:
    paths: [/pay]
    relay: {address: "relay:15084", publicKey: "iojj3XQJ8ZX9UtstPLpdcspnCb8dlBIb83SIAbQPb1w="}
    upstreams:
      - {name: pay, env: PAY, url: "https://pay.example", timeout: 31s}
