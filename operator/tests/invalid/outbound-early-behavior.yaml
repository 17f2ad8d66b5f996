# outcalls need behavior version 8
# Before adoption: outcalls are refused.
apiVersion: byzantine.dev/v1alpha1
kind: ByzantineService
metadata:
  name: refused
spec:
  app: {image: wallet:1}
  http: {behavior: 7}
  outbound:
    paths: [/pay]
    relay: {address: "relay:15084", publicKey: "iojj3XQJ8ZX9UtstPLpdcspnCb8dlBIb83SIAbQPb1w="}
    upstreams:
      - {name: pay, env: PAY, url: "https://pay.example"}
