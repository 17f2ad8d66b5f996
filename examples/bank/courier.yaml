# A courier for the banks in a.yaml, v.yaml and b.yaml. It needs no secret, volume or API access.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: courier
  namespace: default
spec:
  replicas: 1
  selector:
    matchLabels: {app.kubernetes.io/name: courier}
  template:
    metadata:
      labels: {app.kubernetes.io/name: courier}
    spec:
      automountServiceAccountToken: false
      containers:
        - name: courier
          image: registry.invalid/byzantine/bank:dev
          # Each pass opens new connections, which the banks' Services spread over the gateways.
          args:
            - courier
            - --interval=5s
            - --bank
            - http://bank.bank-a
            - --bank
            - http://bank.bank-v
            - --bank
            - http://bank.bank-b
          resources:
            requests: {cpu: 10m, memory: 32Mi}
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
            readOnlyRootFilesystem: true
            runAsNonRoot: true
            seccompProfile: {type: RuntimeDefault}
