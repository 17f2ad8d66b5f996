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
            - http://bank-0-http.bank-a.svc,http://bank-1-http.bank-a.svc,http://bank-2-http.bank-a.svc,http://bank-3-http.bank-a.svc
            - --bank
            - http://bank-0-http.bank-v.svc,http://bank-1-http.bank-v.svc,http://bank-2-http.bank-v.svc,http://bank-3-http.bank-v.svc
            - --bank
            - http://bank-0-http.bank-b.svc,http://bank-1-http.bank-b.svc,http://bank-2-http.bank-b.svc,http://bank-3-http.bank-b.svc
          resources:
            requests: {cpu: 10m, memory: 32Mi}
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
            readOnlyRootFilesystem: true
            runAsNonRoot: true
            seccompProfile: {type: RuntimeDefault}
