# A separately administered relay, in place of the operator's. See docs/reference/outcalls.md.
# Apply it in a namespace of its own, whose Secrets nobody who runs a replica can read.
# For the service `shop` in the namespace `shop`, with a relay in the namespace `payments`:
#
# 1. Make the key. In shop.yaml, set spec.outbound.relay.publicKey to the output, and
#    spec.outbound.relay.address to relay.payments:15084.
#
#      byz keygen --relay relay.pem
#
# 2. Apply shop.yaml, and copy its public keys once it is ready.
#
#      kubectl get configmap shop-epoch-0 -n shop -o jsonpath='{.data.policy}' > policy
#      kubectl get configmap shop-epoch-0 -n shop -o jsonpath='{.data.membership}' > membership
#
# 3. Give the relay its files. The key `payments` of relay-credentials is /run/secrets/payments.
#
#      kubectl create namespace payments
#      kubectl create secret generic relay-key -n payments --from-file=relay.pem
#      kubectl create secret generic relay-credentials -n payments --from-file=payments
#      kubectl create configmap relay -n payments --from-file=service.yaml=shop.yaml \
#          --from-file=policy --from-file=membership --from-literal=gateway=http://shop.shop
#      kubectl apply -n payments -f relay.yaml
#
# It follows changes of the credentials, the policy and the membership. After a change of the
# manifest, the key or the gateway, run `kubectl rollout restart deployment relay -n payments`.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: relay
spec:
  # Two pods would each get some of the votes, and often neither a quorum.
  replicas: 1
  strategy: {type: Recreate}
  selector:
    matchLabels: {app.kubernetes.io/name: byzantine-relay}
  template:
    metadata:
      labels: {app.kubernetes.io/name: byzantine-relay}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      # It finishes the outcalls under way, which take up to 30 s.
      terminationGracePeriodSeconds: 40
      affinity:
        podAntiAffinity:
          # Whoever controls a node can read the credentials of a relay on it. If there is a node
          # to spare, make this rule required.
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                namespaceSelector: {}
                labelSelector:
                  matchLabels: {app.kubernetes.io/name: byzantine}
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        fsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: relay
          # Mozilla's root certificates are built in. For a private authority, add its certificate
          # to the ConfigMap, and set SSL_CERT_FILE to its path below /etc/relay.
          image: registry.invalid/byzantine/byz:dev
          args:
            - relay
            - --file=/etc/relay/service.yaml
            - --policy=/etc/relay/policy
            - --key=/run/key/relay.pem
            - $(GATEWAY)
          env:
            - name: GATEWAY
              valueFrom:
                configMapKeyRef: {name: relay, key: gateway}
          ports:
            - {name: relay, containerPort: 15084}
          startupProbe:
            tcpSocket: {port: relay}
            periodSeconds: 1
            failureThreshold: 60
          resources:
            requests: {cpu: 100m, memory: 64Mi}
            limits: {memory: 512Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: settings, mountPath: /etc/relay, readOnly: true}
            - {name: key, mountPath: /run/key, readOnly: true}
            - {name: credentials, mountPath: /run/secrets, readOnly: true}
      volumes:
        - name: settings
          configMap: {name: relay}
        - name: key
          secret: {secretName: relay-key, defaultMode: 288} # 0440
        - name: credentials
          secret: {secretName: relay-credentials, defaultMode: 288, optional: true}
---
apiVersion: v1
kind: Service
metadata:
  name: relay
spec:
  selector: {app.kubernetes.io/name: byzantine-relay}
  ports:
    # The prefix keeps service meshes from parsing the sidecars' TLS.
    - {name: tcp-relay, port: 15084, targetPort: relay}
---
# Only replicas may connect. Remove this if some members run outside the cluster.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: relay
spec:
  podSelector:
    matchLabels: {app.kubernetes.io/name: byzantine-relay}
  policyTypes: [Ingress]
  ingress:
    - from:
        - namespaceSelector: {}
          podSelector:
            matchLabels: {app.kubernetes.io/name: byzantine}
      ports:
        - {port: 15084}
        # The tunnel of an ambient mesh.
        - {port: 15008}
