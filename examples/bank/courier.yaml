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
          # Each replica has a Service of its own, so the courier can avoid a faulty gateway.
          args:
            - courier
            - --bank
            - http://bank-0.bank-a:15080,http://bank-1.bank-a:15080,http://bank-2.bank-a:15080,http://bank-3.bank-a:15080
            - --bank
            - http://bank-0.bank-v:15080,http://bank-1.bank-v:15080,http://bank-2.bank-v:15080,http://bank-3.bank-v:15080
            - --bank
            - http://bank-0.bank-b:15080,http://bank-1.bank-b:15080,http://bank-2.bank-b:15080,http://bank-3.bank-b:15080
          resources:
            requests: {cpu: 10m, memory: 32Mi}
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
            readOnlyRootFilesystem: true
            runAsNonRoot: true
            seccompProfile: {type: RuntimeDefault}
