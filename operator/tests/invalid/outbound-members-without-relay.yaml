# the members in other clusters need a relay
apiVersion: byzantine.dev/v1alpha1
kind: ByzantineService
metadata:
  name: refused
spec:
  app: {image: wallet:1}
  members: [{ordinal: 3, address: "r3.example:1"}]
  outbound:
    paths: [/pay]
    upstreams:
      - {name: pay, env: PAY, url: "https://pay.example"}
