# Everything that a manifest may say.
apiVersion: byzantine.dev/v1alpha1
kind: ByzantineService
metadata:
  name: wallet
  namespace: bank
  uid: 1-2-3
  annotations:
    example.org/team: payments
spec:
  faultTolerance: 2
  replicas: 9
  keyGeneration: 2
  paused: false
  app:
    image: registry.example/wallet@sha256:0
    command: [/wallet]
    args: [--verbose]
    local: {command: [wallet, --port, "{port}"], sharedPaths: [/var/log/wallet]}
    env:
      - {name: LOG, value: info}
      - {name: SECRET, valueFrom: {secretKeyRef: {name: s, key: k}}}
    files: [{configMap: wallet, mountPath: /etc/wallet}]
    port: 8080
    healthPath: /healthz
    resources: {requests: {cpu: 1}}
    securityContext: {runAsUser: 1000, runAsGroup: 1000, readOnlyRootFilesystem: false}
    timeout: 30s
    concurrentReads: true
    determinism: Own
    state:
      type: Durable
      appliedPath: /applied
      snapshotPath: /snapshot
      mountPath: /data
      replay: Report
  http:
    maxBodyBytes: 65536
    # Old data: a manifest of an earlier service stays valid.
    behavior: 2
    clientSignatures: true
    publicLedger: true
    keyRetention: 24h
    unorderedPaths: [/events]
    dropRequestHeaders: [user-agent]
    dropResponseHeaders: [x-trace]
    hosts: ["https://wallet.example", "localhost", "[::1]:65535"]
    cors: {allowOrigins: ["https://example.org", "http://localhost:8000"]}
  consensus:
    replyQuorum: 5
    requestTimeout: 2s
    checkpointInterval: 128
    clockBound: 1s
  proofs: {domain: bank.example, namespace: consortium, transport: Link, publicEntries: true}
  storage:
    ledger: {size: 2Gi, storageClassName: fast, accessMode: ReadWriteOnce, keepBodies: 24h}
    app: {size: 1Gi}
    retention: Delete
  service: {type: NodePort, port: 80, annotations: {a: b}, gateways: ["https://r0.wallet.example"]}
  sidecar: {image: sidecar, logFormat: text, logLevel: debug}
  overrides:
    - {ordinal: 3, image: other-wallet, command: [/other], env: [{name: A, value: b}]}
  members:
    - {ordinal: 7, address: "[2001:db8::7]:15081"}
    - ordinal: 8
      address: wallet-8.other.example:15081
      incarnation: 2
      keys:
        vote: iojj3XQJ8ZX9UtstPLpdcspnCb8dlBIb83SIAbQPb1w=
        cosigner: gTl3Dqh9F19Wo1Rmw0x+zMuNipG07jeiXfYPW4/Js5Q=
        link: 7UkoxijRwsbq6QM4kFmVYSlZJzpcY/k2NsFGFKyHN9E=
      fingerprint: {secret: 5d41402abc4b2a76}
  peerService: {type: LoadBalancer, annotations: {a: b}}
  rollout: {app: Rolling, timeout: 10m, onFailure: Pause, replay: true, maxPause: 30s}
  networkPolicy: {enabled: false, gateway: Open}
  template:
    labels: {a: b}
    tolerations: [{key: x, operator: Exists}]
    terminationGracePeriodSeconds: 60
status:
  phase: Ready
