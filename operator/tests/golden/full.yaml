---
apiVersion: v1
kind: ConfigMap
metadata:
  annotations:
    byzantine.dev/applied: 2f1d45a7e5
  labels:
    app.kubernetes.io/managed-by: byzantine-operator
    app.kubernetes.io/name: byzantine
    byzantine.dev/service: wallet
  name: wallet-randomness-owner
  ownerReferences:
  - apiVersion: byzantine.dev/v1alpha1
    controller: true
    kind: ByzantineService
    name: wallet
    uid: 11111111-2222-3333-4444-555555555555
---
apiVersion: v1
data:
  ca.crt: |
    -----BEGIN CERTIFICATE-----
  sidecar-c976d1f807.yaml: |
    app:
      address: 127.0.0.1:8080
      concurrentReads: true
      healthPath: /healthz
      secret: /var/run/secrets/byzantine-randomness/secret
      state:
        appliedPath: /applied
        snapshotPath: /snapshot
        type: Durable
      timeout: 30s
    consensus:
      checkpointInterval: 128
      clockBound: 1s
      requestTimeout: 2s
    data: /var/lib/byzantine/data
    enrolment:
      caFile: /etc/byzantine/ca.crt
      service: wallet.consortium.bank.example
      tokenFile: /var/run/secrets/byzantine/token
      url: https://byzantine-operator.byzantine-system.svc:8443
    http:
      clientSignatures: true
      corsAllowOrigins:
      - https://example.org
      - http://localhost:8000
      dropRequestHeaders:
      - user-agent
      dropResponseHeaders:
      - x-trace
      gateways:
      - https://r0.wallet.example
      hosts:
      - https://wallet.example
      - localhost
      - '[::1]:65535'
      keyRetention: 24h
      maxBodyBytes: 65536
      publicLedger: true
      unorderedPaths:
      - /events
    keys: /var/lib/byzantine/keys
    listen:
      admin: 0.0.0.0:15082
      http: 0.0.0.0:15080
      peer: 0.0.0.0:15081
    log:
      format: text
      level: debug
    membership: /var/lib/byzantine/membership
    peers:
    - wallet-0.bank.svc:15081
    - wallet-1.bank.svc:15081
    - wallet-2.bank.svc:15081
    - wallet-3.bank.svc:15081
    - wallet-4.bank.svc:15081
    - wallet-5.bank.svc:15081
    - wallet-6.bank.svc:15081
    - '[2001:db8::7]:15081'
    - wallet-8.other.example:15081
    proofs:
      transport: Link
    replay: Report
    storage:
      keepBodies: 24h
  sidecar.yaml: |
    app:
      address: 127.0.0.1:8080
      concurrentReads: true
      healthPath: /healthz
      secret: /var/run/secrets/byzantine-randomness/secret
      state:
        appliedPath: /applied
        snapshotPath: /snapshot
        type: Durable
      timeout: 30s
    consensus:
      checkpointInterval: 128
      clockBound: 1s
      requestTimeout: 2s
    data: /var/lib/byzantine/data
    enrolment:
      caFile: /etc/byzantine/ca.crt
      service: wallet.consortium.bank.example
      tokenFile: /var/run/secrets/byzantine/token
      url: https://byzantine-operator.byzantine-system.svc:8443
    http:
      clientSignatures: true
      corsAllowOrigins:
      - https://example.org
      - http://localhost:8000
      dropRequestHeaders:
      - user-agent
      dropResponseHeaders:
      - x-trace
      gateways:
      - https://r0.wallet.example
      hosts:
      - https://wallet.example
      - localhost
      - '[::1]:65535'
      keyRetention: 24h
      maxBodyBytes: 65536
      publicLedger: true
      unorderedPaths:
      - /events
    keys: /var/lib/byzantine/keys
    listen:
      admin: 0.0.0.0:15082
      http: 0.0.0.0:15080
      peer: 0.0.0.0:15081
    log:
      format: text
      level: debug
    membership: /var/lib/byzantine/membership
    peers:
    - wallet-0.bank.svc:15081
    - wallet-1.bank.svc:15081
    - wallet-2.bank.svc:15081
    - wallet-3.bank.svc:15081
    - wallet-4.bank.svc:15081
    - wallet-5.bank.svc:15081
    - wallet-6.bank.svc:15081
    - '[2001:db8::7]:15081'
    - wallet-8.other.example:15081
    proofs:
      transport: Link
    replay: Report
    storage:
      keepBodies: 24h
kind: ConfigMap
metadata:
  annotations:
    byzantine.dev/applied: d479e7853b
  labels:
    app.kubernetes.io/instance: wallet
    app.kubernetes.io/managed-by: byzantine-operator
    app.kubernetes.io/name: byzantine
    byzantine.dev/service: wallet
  name: wallet-byzantine
  ownerReferences:
  - apiVersion: byzantine.dev/v1alpha1
    controller: true
    kind: ByzantineService
    name: wallet
    uid: 11111111-2222-3333-4444-555555555555
---
apiVersion: v1
immutable: true
kind: Secret
metadata:
  annotations:
    byzantine.dev/applied: 5ad1595496
  labels:
    app.kubernetes.io/managed-by: byzantine-operator
    app.kubernetes.io/name: byzantine
    byzantine.dev/service: wallet
  name: wallet-randomness
  ownerReferences:
  - apiVersion: byzantine.dev/v1alpha1
    controller: true
    kind: ByzantineService
    name: wallet
    uid: 11111111-2222-3333-4444-555555555555
  - apiVersion: v1
    kind: ConfigMap
    name: wallet-randomness-owner
    uid: the-second-owner
stringData:
  behavior: |
    9
  secret: '0000000000000000000000000000000000000000000000000000000000000000'
  start: |
    0
type: Opaque
---
apiVersion: apps/v1
data:
  app:
    args:
    - --verbose
    command:
    - /wallet
    env:
    - name: LOG
      value: info
      valueFrom: null
    - name: SECRET
      value: null
      valueFrom:
        secretKeyRef:
          key: k
          name: s
    files:
    - configMap: wallet
      mountPath: /etc/wallet
      secret: null
    image: registry.example/wallet@sha256:0
  config: |
    app:
      address: 127.0.0.1:8080
      concurrentReads: true
      healthPath: /healthz
      secret: /var/run/secrets/byzantine-randomness/secret
      state:
        appliedPath: /applied
        snapshotPath: /snapshot
        type: Durable
      timeout: 30s
    consensus:
      checkpointInterval: 128
      clockBound: 1s
      requestTimeout: 2s
    data: /var/lib/byzantine/data
    enrolment:
      caFile: /etc/byzantine/ca.crt
      service: wallet.consortium.bank.example
      tokenFile: /var/run/secrets/byzantine/token
      url: https://byzantine-operator.byzantine-system.svc:8443
    http:
      clientSignatures: true
      corsAllowOrigins:
      - https://example.org
      - http://localhost:8000
      dropRequestHeaders:
      - user-agent
      dropResponseHeaders:
      - x-trace
      gateways:
      - https://r0.wallet.example
      hosts:
      - https://wallet.example
      - localhost
      - '[::1]:65535'
      keyRetention: 24h
      maxBodyBytes: 65536
      publicLedger: true
      unorderedPaths:
      - /events
    keys: /var/lib/byzantine/keys
    listen:
      admin: 0.0.0.0:15082
      http: 0.0.0.0:15080
      peer: 0.0.0.0:15081
    log:
      format: text
      level: debug
    membership: /var/lib/byzantine/membership
    peers:
    - wallet-0.bank.svc:15081
    - wallet-1.bank.svc:15081
    - wallet-2.bank.svc:15081
    - wallet-3.bank.svc:15081
    - wallet-4.bank.svc:15081
    - wallet-5.bank.svc:15081
    - wallet-6.bank.svc:15081
    - '[2001:db8::7]:15081'
    - wallet-8.other.example:15081
    proofs:
      transport: Link
    replay: Report
    storage:
      keepBodies: 24h
  http:
    clientSignatures: true
    cors:
      allowOrigins: []
    dropRequestHeaders:
    - user-agent
    dropResponseHeaders:
    - x-trace
    hosts:
    - https://wallet.example
    - localhost
    - '[::1]:65535'
    keyRetention: 24h
    maxBodyBytes: 65536
    publicLedger: true
    unorderedPaths:
    - /events
  template:
    metadata:
      annotations:
        prometheus.io/path: /metrics
        prometheus.io/port: '15082'
        prometheus.io/scrape: 'true'
      labels:
        a: b
        app.kubernetes.io/instance: wallet
        app.kubernetes.io/managed-by: byzantine-operator
        app.kubernetes.io/name: byzantine
        byzantine.dev/replica: '0'
        byzantine.dev/service: wallet
    spec:
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  byzantine.dev/service: wallet
              topologyKey: kubernetes.io/hostname
            weight: 100
      automountServiceAccountToken: false
      containers:
      - args:
        - --verbose
        command:
        - /wallet
        env:
        - name: PORT
          value: '8080'
        - name: BYZANTINE_REPLICA
          value: '0'
        - name: LOG
          value: info
        - name: SECRET
          valueFrom:
            secretKeyRef:
              key: k
              name: s
        image: registry.example/wallet@sha256:0
        lifecycle:
          preStop:
            httpGet:
              path: /wait-for-drain
              port: 15082
        livenessProbe:
          failureThreshold: 3
          httpGet:
            path: /livez/app
            port: 15082
          initialDelaySeconds: 300
          periodSeconds: 5
          timeoutSeconds: 5
        name: app
        ports:
        - containerPort: 8080
          name: app
          protocol: TCP
        resources:
          requests:
            cpu: 1
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: false
          runAsGroup: 1000
          runAsUser: 1000
        terminationMessagePolicy: FallbackToLogsOnError
        volumeMounts:
        - mountPath: /tmp
          name: tmp
        - mountPath: /data
          name: app
        - mountPath: /etc/wallet
          name: files-0
          readOnly: true
      enableServiceLinks: false
      initContainers:
      - args:
        - --config
        - /etc/byzantine/sidecar.yaml
        - --replica
        - '0'
        env:
        - name: BYZANTINE_APP_VOLUME
          value: /var/lib/byzantine-app
        image: sidecar
        livenessProbe:
          failureThreshold: 6
          httpGet:
            path: /livez
            port: 15082
          periodSeconds: 10
          timeoutSeconds: 5
        name: sidecar
        ports:
        - containerPort: 15080
          name: http
          protocol: TCP
        - containerPort: 15081
          name: peer
          protocol: TCP
        - containerPort: 15082
          name: admin
          protocol: TCP
        readinessProbe:
          failureThreshold: 3
          httpGet:
            path: /readyz
            port: 15082
          periodSeconds: 2
          timeoutSeconds: 5
        resources:
          requests:
            cpu: 50m
            memory: 64Mi
        restartPolicy: Always
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        startupProbe:
          failureThreshold: 120
          httpGet:
            path: /livez
            port: 15082
          periodSeconds: 1
          timeoutSeconds: 5
        volumeMounts:
        - mountPath: /etc/byzantine
          name: config
          readOnly: true
        - mountPath: /var/lib/byzantine
          name: ledger
        - mountPath: /var/run/secrets/byzantine
          name: token
          readOnly: true
        - mountPath: /var/run/secrets/byzantine-randomness
          name: randomness
          readOnly: true
        - mountPath: /byzantine
          name: inputs
        - mountPath: /var/lib/byzantine-app
          name: app
          readOnly: true
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      terminationGracePeriodSeconds: 60
      tolerations:
      - key: x
        operator: Exists
      topologySpreadConstraints:
      - labelSelector:
          matchLabels:
            byzantine.dev/service: wallet
        maxSkew: 1
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: ScheduleAnyway
      - labelSelector:
          matchLabels:
            byzantine.dev/service: wallet
        maxSkew: 1
        topologyKey: topology.kubernetes.io/zone
        whenUnsatisfiable: ScheduleAnyway
      volumes:
      - configMap:
          items:
          - key: sidecar-c976d1f807.yaml
            path: sidecar.yaml
          - key: ca.crt
            path: ca.crt
          name: wallet-byzantine
        name: config
      - name: ledger
        persistentVolumeClaim:
          claimName: wallet-0-ledger
      - name: token
        projected:
          sources:
          - serviceAccountToken:
              audience: byzantine-operator
              expirationSeconds: 600
              path: token
      - name: randomness
        secret:
          secretName: wallet-randomness
      - emptyDir:
          medium: Memory
          sizeLimit: 1Mi
        name: inputs
      - emptyDir: {}
        name: tmp
      - name: app
        persistentVolumeClaim:
          claimName: wallet-0-app
      - configMap:
          name: wallet
        name: files-0
kind: ControllerRevision
metadata:
  annotations:
    byzantine.dev/applied: c9d885f185
  labels:
    app.kubernetes.io/instance: wallet
    app.kubernetes.io/managed-by: byzantine-operator
    app.kubernetes.io/name: byzantine
    byzantine.dev/replica: '0'
    byzantine.dev/service: wallet
  name: wallet-0-e67e8981f0
  ownerReferences:
  - apiVersion: byzantine.dev/v1alpha1
    controller: true
    kind: ByzantineService
    name: wallet
    uid: 11111111-2222-3333-4444-555555555555
revision: 1
---
apiVersion: apps/v1
data:
  app:
    args:
    - --verbose
    command:
    - /other
    env:
    - name: LOG
      value: info
      valueFrom: null
    - name: SECRET
      value: null
      valueFrom:
        secretKeyRef:
          key: k
          name: s
    - name: A
      value: b
      valueFrom: null
    files:
    - configMap: wallet
      mountPath: /etc/wallet
      secret: null
    image: other-wallet
  config: |
    app:
      address: 127.0.0.1:8080
      concurrentReads: true
      healthPath: /healthz
      secret: /var/run/secrets/byzantine-randomness/secret
      state:
        appliedPath: /applied
        snapshotPath: /snapshot
        type: Durable
      timeout: 30s
    consensus:
      checkpointInterval: 128
      clockBound: 1s
      requestTimeout: 2s
    data: /var/lib/byzantine/data
    enrolment:
      caFile: /etc/byzantine/ca.crt
      service: wallet.consortium.bank.example
      tokenFile: /var/run/secrets/byzantine/token
      url: https://byzantine-operator.byzantine-system.svc:8443
    http:
      clientSignatures: true
      corsAllowOrigins:
      - https://example.org
      - http://localhost:8000
      dropRequestHeaders:
      - user-agent
      dropResponseHeaders:
      - x-trace
      gateways:
      - https://r0.wallet.example
      hosts:
      - https://wallet.example
      - localhost
      - '[::1]:65535'
      keyRetention: 24h
      maxBodyBytes: 65536
      publicLedger: true
      unorderedPaths:
      - /events
    keys: /var/lib/byzantine/keys
    listen:
      admin: 0.0.0.0:15082
      http: 0.0.0.0:15080
      peer: 0.0.0.0:15081
    log:
      format: text
      level: debug
    membership: /var/lib/byzantine/membership
    peers:
    - wallet-0.bank.svc:15081
    - wallet-1.bank.svc:15081
    - wallet-2.bank.svc:15081
    - wallet-3.bank.svc:15081
    - wallet-4.bank.svc:15081
    - wallet-5.bank.svc:15081
    - wallet-6.bank.svc:15081
    - '[2001:db8::7]:15081'
    - wallet-8.other.example:15081
    proofs:
      transport: Link
    replay: Report
    storage:
      keepBodies: 24h
  http:
    clientSignatures: true
    cors:
      allowOrigins: []
    dropRequestHeaders:
    - user-agent
    dropResponseHeaders:
    - x-trace
    hosts:
    - https://wallet.example
    - localhost
    - '[::1]:65535'
    keyRetention: 24h
    maxBodyBytes: 65536
    publicLedger: true
    unorderedPaths:
    - /events
  template:
    metadata:
      annotations:
        prometheus.io/path: /metrics
        prometheus.io/port: '15082'
        prometheus.io/scrape: 'true'
      labels:
        a: b
        app.kubernetes.io/instance: wallet
        app.kubernetes.io/managed-by: byzantine-operator
        app.kubernetes.io/name: byzantine
        byzantine.dev/replica: '3'
        byzantine.dev/service: wallet
    spec:
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  byzantine.dev/service: wallet
              topologyKey: kubernetes.io/hostname
            weight: 100
      automountServiceAccountToken: false
      containers:
      - args:
        - --verbose
        command:
        - /other
        env:
        - name: PORT
          value: '8080'
        - name: BYZANTINE_REPLICA
          value: '3'
        - name: LOG
          value: info
        - name: SECRET
          valueFrom:
            secretKeyRef:
              key: k
              name: s
        - name: A
          value: b
        image: other-wallet
        lifecycle:
          preStop:
            httpGet:
              path: /wait-for-drain
              port: 15082
        livenessProbe:
          failureThreshold: 3
          httpGet:
            path: /livez/app
            port: 15082
          initialDelaySeconds: 300
          periodSeconds: 5
          timeoutSeconds: 5
        name: app
        ports:
        - containerPort: 8080
          name: app
          protocol: TCP
        resources:
          requests:
            cpu: 1
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: false
          runAsGroup: 1000
          runAsUser: 1000
        terminationMessagePolicy: FallbackToLogsOnError
        volumeMounts:
        - mountPath: /tmp
          name: tmp
        - mountPath: /data
          name: app
        - mountPath: /etc/wallet
          name: files-0
          readOnly: true
      enableServiceLinks: false
      initContainers:
      - args:
        - --config
        - /etc/byzantine/sidecar.yaml
        - --replica
        - '3'
        env:
        - name: BYZANTINE_APP_VOLUME
          value: /var/lib/byzantine-app
        image: sidecar
        livenessProbe:
          failureThreshold: 6
          httpGet:
            path: /livez
            port: 15082
          periodSeconds: 10
          timeoutSeconds: 5
        name: sidecar
        ports:
        - containerPort: 15080
          name: http
          protocol: TCP
        - containerPort: 15081
          name: peer
          protocol: TCP
        - containerPort: 15082
          name: admin
          protocol: TCP
        readinessProbe:
          failureThreshold: 3
          httpGet:
            path: /readyz
            port: 15082
          periodSeconds: 2
          timeoutSeconds: 5
        resources:
          requests:
            cpu: 50m
            memory: 64Mi
        restartPolicy: Always
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        startupProbe:
          failureThreshold: 120
          httpGet:
            path: /livez
            port: 15082
          periodSeconds: 1
          timeoutSeconds: 5
        volumeMounts:
        - mountPath: /etc/byzantine
          name: config
          readOnly: true
        - mountPath: /var/lib/byzantine
          name: ledger
        - mountPath: /var/run/secrets/byzantine
          name: token
          readOnly: true
        - mountPath: /var/run/secrets/byzantine-randomness
          name: randomness
          readOnly: true
        - mountPath: /byzantine
          name: inputs
        - mountPath: /var/lib/byzantine-app
          name: app
          readOnly: true
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      terminationGracePeriodSeconds: 60
      tolerations:
      - key: x
        operator: Exists
      topologySpreadConstraints:
      - labelSelector:
          matchLabels:
            byzantine.dev/service: wallet
        maxSkew: 1
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: ScheduleAnyway
      - labelSelector:
          matchLabels:
            byzantine.dev/service: wallet
        maxSkew: 1
        topologyKey: topology.kubernetes.io/zone
        whenUnsatisfiable: ScheduleAnyway
      volumes:
      - configMap:
          items:
          - key: sidecar-c976d1f807.yaml
            path: sidecar.yaml
          - key: ca.crt
            path: ca.crt
          name: wallet-byzantine
        name: config
      - name: ledger
        persistentVolumeClaim:
          claimName: wallet-3-ledger
      - name: token
        projected:
          sources:
          - serviceAccountToken:
              audience: byzantine-operator
              expirationSeconds: 600
              path: token
      - name: randomness
        secret:
          secretName: wallet-randomness
      - emptyDir:
          medium: Memory
          sizeLimit: 1Mi
        name: inputs
      - emptyDir: {}
        name: tmp
      - name: app
        persistentVolumeClaim:
          claimName: wallet-3-app
      - configMap:
          name: wallet
        name: files-0
kind: ControllerRevision
metadata:
  annotations:
    byzantine.dev/applied: 7ef7b30c16
  labels:
    app.kubernetes.io/instance: wallet
    app.kubernetes.io/managed-by: byzantine-operator
    app.kubernetes.io/name: byzantine
    byzantine.dev/replica: '3'
    byzantine.dev/service: wallet
  name: wallet-3-ea68abe284
  ownerReferences:
  - apiVersion: byzantine.dev/v1alpha1
    controller: true
    kind: ByzantineService
    name: wallet
    uid: 11111111-2222-3333-4444-555555555555
revision: 1
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    a: b
    byzantine.dev/applied: 7daac59987
  labels:
    app.kubernetes.io/instance: wallet
    app.kubernetes.io/managed-by: byzantine-operator
    app.kubernetes.io/name: byzantine
    byzantine.dev/service: wallet
  name: wallet
  ownerReferences:
  - apiVersion: byzantine.dev/v1alpha1
    controller: true
    kind: ByzantineService
    name: wallet
    uid: 11111111-2222-3333-4444-555555555555
spec:
  ipFamilyPolicy: PreferDualStack
  ports:
  - name: http
    port: 80
    protocol: TCP
    targetPort: 15080
  selector:
    byzantine.dev/service: wallet
  type: NodePort
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    byzantine.dev/applied: f35d14206a
  labels:
    app.kubernetes.io/instance: wallet
    app.kubernetes.io/managed-by: byzantine-operator
    app.kubernetes.io/name: byzantine
    byzantine.dev/replica: '0'
    byzantine.dev/service: wallet
  name: wallet-0
  ownerReferences:
  - apiVersion: byzantine.dev/v1alpha1
    controller: true
    kind: ByzantineService
    name: wallet
    uid: 11111111-2222-3333-4444-555555555555
spec:
  ipFamilyPolicy: PreferDualStack
  ports:
  - name: peer
    port: 15081
    protocol: TCP
    targetPort: 15081
  - name: admin
    port: 15082
    protocol: TCP
    targetPort: 15082
  publishNotReadyAddresses: true
  selector:
    byzantine.dev/replica: '0'
    byzantine.dev/service: wallet
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    byzantine.dev/applied: 3f7a196e17
  labels:
    app.kubernetes.io/instance: wallet
    app.kubernetes.io/managed-by: byzantine-operator
    app.kubernetes.io/name: byzantine
    byzantine.dev/replica: '0'
    byzantine.dev/service: wallet
  name: wallet-0-http
  ownerReferences:
  - apiVersion: byzantine.dev/v1alpha1
    controller: true
    kind: ByzantineService
    name: wallet
    uid: 11111111-2222-3333-4444-555555555555
spec:
  ipFamilyPolicy: PreferDualStack
  ports:
  - name: http
    port: 80
    protocol: TCP
    targetPort: 15080
  selector:
    byzantine.dev/replica: '0'
    byzantine.dev/service: wallet
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    byzantine.dev/applied: 75fa748e2d
  labels:
    app.kubernetes.io/instance: wallet
    app.kubernetes.io/managed-by: byzantine-operator
    app.kubernetes.io/name: byzantine
    byzantine.dev/replica: '3'
    byzantine.dev/service: wallet
  name: wallet-3
  ownerReferences:
  - apiVersion: byzantine.dev/v1alpha1
    controller: true
    kind: ByzantineService
    name: wallet
    uid: 11111111-2222-3333-4444-555555555555
spec:
  ipFamilyPolicy: PreferDualStack
  ports:
  - name: peer
    port: 15081
    protocol: TCP
    targetPort: 15081
  - name: admin
    port: 15082
    protocol: TCP
    targetPort: 15082
  publishNotReadyAddresses: true
  selector:
    byzantine.dev/replica: '3'
    byzantine.dev/service: wallet
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    byzantine.dev/applied: 50c62d7200
  labels:
    app.kubernetes.io/instance: wallet
    app.kubernetes.io/managed-by: byzantine-operator
    app.kubernetes.io/name: byzantine
    byzantine.dev/replica: '3'
    byzantine.dev/service: wallet
  name: wallet-3-http
  ownerReferences:
  - apiVersion: byzantine.dev/v1alpha1
    controller: true
    kind: ByzantineService
    name: wallet
    uid: 11111111-2222-3333-4444-555555555555
spec:
  ipFamilyPolicy: PreferDualStack
  ports:
  - name: http
    port: 80
    protocol: TCP
    targetPort: 15080
  selector:
    byzantine.dev/replica: '3'
    byzantine.dev/service: wallet
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    a: b
    byzantine.dev/applied: 8a83f6ae87
  labels:
    app.kubernetes.io/instance: wallet
    app.kubernetes.io/managed-by: byzantine-operator
    app.kubernetes.io/name: byzantine
    byzantine.dev/replica: '0'
    byzantine.dev/service: wallet
  name: wallet-0-peer
  ownerReferences:
  - apiVersion: byzantine.dev/v1alpha1
    controller: true
    kind: ByzantineService
    name: wallet
    uid: 11111111-2222-3333-4444-555555555555
spec:
  ports:
  - name: peer
    port: 15081
    protocol: TCP
    targetPort: 15081
  publishNotReadyAddresses: true
  selector:
    byzantine.dev/replica: '0'
    byzantine.dev/service: wallet
  type: LoadBalancer
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    a: b
    byzantine.dev/applied: 50521dcd80
  labels:
    app.kubernetes.io/instance: wallet
    app.kubernetes.io/managed-by: byzantine-operator
    app.kubernetes.io/name: byzantine
    byzantine.dev/replica: '3'
    byzantine.dev/service: wallet
  name: wallet-3-peer
  ownerReferences:
  - apiVersion: byzantine.dev/v1alpha1
    controller: true
    kind: ByzantineService
    name: wallet
    uid: 11111111-2222-3333-4444-555555555555
spec:
  ports:
  - name: peer
    port: 15081
    protocol: TCP
    targetPort: 15081
  publishNotReadyAddresses: true
  selector:
    byzantine.dev/replica: '3'
    byzantine.dev/service: wallet
  type: LoadBalancer
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  annotations:
    byzantine.dev/applied: 2ccd8fbf02
    byzantine.dev/incarnation: '1'
  labels:
    app.kubernetes.io/managed-by: byzantine-operator
    app.kubernetes.io/name: byzantine
    byzantine.dev/replica: '0'
    byzantine.dev/service: wallet
  name: wallet-0-ledger
  ownerReferences:
  - apiVersion: byzantine.dev/v1alpha1
    controller: true
    kind: ByzantineService
    name: wallet
    uid: 11111111-2222-3333-4444-555555555555
spec:
  accessModes:
  - ReadWriteOnce
  resources:
    requests:
      storage: 2Gi
  storageClassName: fast
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  annotations:
    byzantine.dev/applied: 6f5eac51b1
    byzantine.dev/incarnation: '1'
  labels:
    app.kubernetes.io/managed-by: byzantine-operator
    app.kubernetes.io/name: byzantine
    byzantine.dev/replica: '0'
    byzantine.dev/service: wallet
  name: wallet-0-app
  ownerReferences:
  - apiVersion: byzantine.dev/v1alpha1
    controller: true
    kind: ByzantineService
    name: wallet
    uid: 11111111-2222-3333-4444-555555555555
spec:
  accessModes:
  - ReadWriteOnce
  resources:
    requests:
      storage: 1Gi
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  annotations:
    byzantine.dev/applied: 19b5b14f7c
    byzantine.dev/incarnation: '1'
  labels:
    app.kubernetes.io/managed-by: byzantine-operator
    app.kubernetes.io/name: byzantine
    byzantine.dev/replica: '3'
    byzantine.dev/service: wallet
  name: wallet-3-ledger
  ownerReferences:
  - apiVersion: byzantine.dev/v1alpha1
    controller: true
    kind: ByzantineService
    name: wallet
    uid: 11111111-2222-3333-4444-555555555555
spec:
  accessModes:
  - ReadWriteOnce
  resources:
    requests:
      storage: 2Gi
  storageClassName: fast
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  annotations:
    byzantine.dev/applied: d8216e818f
    byzantine.dev/incarnation: '1'
  labels:
    app.kubernetes.io/managed-by: byzantine-operator
    app.kubernetes.io/name: byzantine
    byzantine.dev/replica: '3'
    byzantine.dev/service: wallet
  name: wallet-3-app
  ownerReferences:
  - apiVersion: byzantine.dev/v1alpha1
    controller: true
    kind: ByzantineService
    name: wallet
    uid: 11111111-2222-3333-4444-555555555555
spec:
  accessModes:
  - ReadWriteOnce
  resources:
    requests:
      storage: 1Gi
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  annotations:
    byzantine.dev/applied: 4d69a4b79e
  labels:
    app.kubernetes.io/instance: wallet
    app.kubernetes.io/managed-by: byzantine-operator
    app.kubernetes.io/name: byzantine
    byzantine.dev/replica: '0'
    byzantine.dev/service: wallet
  name: wallet-0
  ownerReferences:
  - apiVersion: byzantine.dev/v1alpha1
    controller: true
    kind: ByzantineService
    name: wallet
    uid: 11111111-2222-3333-4444-555555555555
spec:
  podManagementPolicy: Parallel
  replicas: 1
  revisionHistoryLimit: 1
  selector:
    matchLabels:
      byzantine.dev/replica: '0'
      byzantine.dev/service: wallet
  serviceName: wallet-0
  template:
    metadata:
      annotations:
        byzantine.dev/revision: e67e8981f0
        cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes: inputs,tmp
        config.linkerd.io/skip-inbound-ports: 15081,15082
        config.linkerd.io/skip-outbound-ports: '15081'
        prometheus.io/path: /metrics
        prometheus.io/port: '15082'
        prometheus.io/scrape: 'true'
        sidecar.istio.io/rewriteAppHTTPProbers: 'false'
        traffic.sidecar.istio.io/excludeInboundPorts: 15081,15082
        traffic.sidecar.istio.io/excludeOutboundPorts: '15081'
      labels:
        a: b
        app.kubernetes.io/instance: wallet
        app.kubernetes.io/managed-by: byzantine-operator
        app.kubernetes.io/name: byzantine
        byzantine.dev/replica: '0'
        byzantine.dev/service: wallet
    spec:
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  byzantine.dev/service: wallet
              topologyKey: kubernetes.io/hostname
            weight: 100
      automountServiceAccountToken: false
      containers:
      - args:
        - --verbose
        command:
        - /wallet
        env:
        - name: PORT
          value: '8080'
        - name: BYZANTINE_REPLICA
          value: '0'
        - name: LOG
          value: info
        - name: SECRET
          valueFrom:
            secretKeyRef:
              key: k
              name: s
        image: registry.example/wallet@sha256:0
        lifecycle:
          preStop:
            httpGet:
              path: /wait-for-drain
              port: 15082
        livenessProbe:
          failureThreshold: 3
          httpGet:
            path: /livez/app
            port: 15082
          initialDelaySeconds: 300
          periodSeconds: 5
          timeoutSeconds: 5
        name: app
        ports:
        - containerPort: 8080
          name: app
          protocol: TCP
        resources:
          requests:
            cpu: 1
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: false
          runAsGroup: 1000
          runAsUser: 1000
        terminationMessagePolicy: FallbackToLogsOnError
        volumeMounts:
        - mountPath: /tmp
          name: tmp
        - mountPath: /data
          name: app
        - mountPath: /etc/wallet
          name: files-0
          readOnly: true
      enableServiceLinks: false
      initContainers:
      - args:
        - --config
        - /etc/byzantine/sidecar.yaml
        - --replica
        - '0'
        env:
        - name: BYZANTINE_APP_VOLUME
          value: /var/lib/byzantine-app
        image: sidecar
        livenessProbe:
          failureThreshold: 6
          httpGet:
            path: /livez
            port: 15082
          periodSeconds: 10
          timeoutSeconds: 5
        name: sidecar
        ports:
        - containerPort: 15080
          name: http
          protocol: TCP
        - containerPort: 15081
          name: peer
          protocol: TCP
        - containerPort: 15082
          name: admin
          protocol: TCP
        readinessProbe:
          failureThreshold: 3
          httpGet:
            path: /readyz
            port: 15082
          periodSeconds: 2
          timeoutSeconds: 5
        resources:
          requests:
            cpu: 50m
            memory: 64Mi
        restartPolicy: Always
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        startupProbe:
          failureThreshold: 120
          httpGet:
            path: /livez
            port: 15082
          periodSeconds: 1
          timeoutSeconds: 5
        terminationMessagePolicy: FallbackToLogsOnError
        volumeMounts:
        - mountPath: /etc/byzantine
          name: config
          readOnly: true
        - mountPath: /var/lib/byzantine
          name: ledger
        - mountPath: /var/run/secrets/byzantine
          name: token
          readOnly: true
        - mountPath: /var/run/secrets/byzantine-randomness
          name: randomness
          readOnly: true
        - mountPath: /byzantine
          name: inputs
        - mountPath: /var/lib/byzantine-app
          name: app
          readOnly: true
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      terminationGracePeriodSeconds: 60
      tolerations:
      - key: x
        operator: Exists
      topologySpreadConstraints:
      - labelSelector:
          matchLabels:
            byzantine.dev/service: wallet
        maxSkew: 1
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: ScheduleAnyway
      - labelSelector:
          matchLabels:
            byzantine.dev/service: wallet
        maxSkew: 1
        topologyKey: topology.kubernetes.io/zone
        whenUnsatisfiable: ScheduleAnyway
      volumes:
      - configMap:
          items:
          - key: sidecar-c976d1f807.yaml
            path: sidecar.yaml
          - key: ca.crt
            path: ca.crt
          name: wallet-byzantine
        name: config
      - name: ledger
        persistentVolumeClaim:
          claimName: wallet-0-ledger
      - name: token
        projected:
          sources:
          - serviceAccountToken:
              audience: byzantine-operator
              expirationSeconds: 600
              path: token
      - name: randomness
        secret:
          secretName: wallet-randomness
      - emptyDir:
          medium: Memory
          sizeLimit: 1Mi
        name: inputs
      - emptyDir: {}
        name: tmp
      - name: app
        persistentVolumeClaim:
          claimName: wallet-0-app
      - configMap:
          name: wallet
        name: files-0
  updateStrategy:
    type: OnDelete
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  annotations:
    byzantine.dev/applied: 63a1a5d012
  labels:
    app.kubernetes.io/instance: wallet
    app.kubernetes.io/managed-by: byzantine-operator
    app.kubernetes.io/name: byzantine
    byzantine.dev/replica: '3'
    byzantine.dev/service: wallet
  name: wallet-3
  ownerReferences:
  - apiVersion: byzantine.dev/v1alpha1
    controller: true
    kind: ByzantineService
    name: wallet
    uid: 11111111-2222-3333-4444-555555555555
spec:
  podManagementPolicy: Parallel
  replicas: 1
  revisionHistoryLimit: 1
  selector:
    matchLabels:
      byzantine.dev/replica: '3'
      byzantine.dev/service: wallet
  serviceName: wallet-3
  template:
    metadata:
      annotations:
        byzantine.dev/revision: ea68abe284
        cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes: inputs,tmp
        config.linkerd.io/skip-inbound-ports: 15081,15082
        config.linkerd.io/skip-outbound-ports: '15081'
        prometheus.io/path: /metrics
        prometheus.io/port: '15082'
        prometheus.io/scrape: 'true'
        sidecar.istio.io/rewriteAppHTTPProbers: 'false'
        traffic.sidecar.istio.io/excludeInboundPorts: 15081,15082
        traffic.sidecar.istio.io/excludeOutboundPorts: '15081'
      labels:
        a: b
        app.kubernetes.io/instance: wallet
        app.kubernetes.io/managed-by: byzantine-operator
        app.kubernetes.io/name: byzantine
        byzantine.dev/replica: '3'
        byzantine.dev/service: wallet
    spec:
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  byzantine.dev/service: wallet
              topologyKey: kubernetes.io/hostname
            weight: 100
      automountServiceAccountToken: false
      containers:
      - args:
        - --verbose
        command:
        - /other
        env:
        - name: PORT
          value: '8080'
        - name: BYZANTINE_REPLICA
          value: '3'
        - name: LOG
          value: info
        - name: SECRET
          valueFrom:
            secretKeyRef:
              key: k
              name: s
        - name: A
          value: b
        image: other-wallet
        lifecycle:
          preStop:
            httpGet:
              path: /wait-for-drain
              port: 15082
        livenessProbe:
          failureThreshold: 3
          httpGet:
            path: /livez/app
            port: 15082
          initialDelaySeconds: 300
          periodSeconds: 5
          timeoutSeconds: 5
        name: app
        ports:
        - containerPort: 8080
          name: app
          protocol: TCP
        resources:
          requests:
            cpu: 1
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: false
          runAsGroup: 1000
          runAsUser: 1000
        terminationMessagePolicy: FallbackToLogsOnError
        volumeMounts:
        - mountPath: /tmp
          name: tmp
        - mountPath: /data
          name: app
        - mountPath: /etc/wallet
          name: files-0
          readOnly: true
      enableServiceLinks: false
      initContainers:
      - args:
        - --config
        - /etc/byzantine/sidecar.yaml
        - --replica
        - '3'
        env:
        - name: BYZANTINE_APP_VOLUME
          value: /var/lib/byzantine-app
        image: sidecar
        livenessProbe:
          failureThreshold: 6
          httpGet:
            path: /livez
            port: 15082
          periodSeconds: 10
          timeoutSeconds: 5
        name: sidecar
        ports:
        - containerPort: 15080
          name: http
          protocol: TCP
        - containerPort: 15081
          name: peer
          protocol: TCP
        - containerPort: 15082
          name: admin
          protocol: TCP
        readinessProbe:
          failureThreshold: 3
          httpGet:
            path: /readyz
            port: 15082
          periodSeconds: 2
          timeoutSeconds: 5
        resources:
          requests:
            cpu: 50m
            memory: 64Mi
        restartPolicy: Always
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        startupProbe:
          failureThreshold: 120
          httpGet:
            path: /livez
            port: 15082
          periodSeconds: 1
          timeoutSeconds: 5
        terminationMessagePolicy: FallbackToLogsOnError
        volumeMounts:
        - mountPath: /etc/byzantine
          name: config
          readOnly: true
        - mountPath: /var/lib/byzantine
          name: ledger
        - mountPath: /var/run/secrets/byzantine
          name: token
          readOnly: true
        - mountPath: /var/run/secrets/byzantine-randomness
          name: randomness
          readOnly: true
        - mountPath: /byzantine
          name: inputs
        - mountPath: /var/lib/byzantine-app
          name: app
          readOnly: true
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      terminationGracePeriodSeconds: 60
      tolerations:
      - key: x
        operator: Exists
      topologySpreadConstraints:
      - labelSelector:
          matchLabels:
            byzantine.dev/service: wallet
        maxSkew: 1
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: ScheduleAnyway
      - labelSelector:
          matchLabels:
            byzantine.dev/service: wallet
        maxSkew: 1
        topologyKey: topology.kubernetes.io/zone
        whenUnsatisfiable: ScheduleAnyway
      volumes:
      - configMap:
          items:
          - key: sidecar-c976d1f807.yaml
            path: sidecar.yaml
          - key: ca.crt
            path: ca.crt
          name: wallet-byzantine
        name: config
      - name: ledger
        persistentVolumeClaim:
          claimName: wallet-3-ledger
      - name: token
        projected:
          sources:
          - serviceAccountToken:
              audience: byzantine-operator
              expirationSeconds: 600
              path: token
      - name: randomness
        secret:
          secretName: wallet-randomness
      - emptyDir:
          medium: Memory
          sizeLimit: 1Mi
        name: inputs
      - emptyDir: {}
        name: tmp
      - name: app
        persistentVolumeClaim:
          claimName: wallet-3-app
      - configMap:
          name: wallet
        name: files-0
  updateStrategy:
    type: OnDelete
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  annotations:
    byzantine.dev/applied: 550f8f9bf9
  labels:
    app.kubernetes.io/instance: wallet
    app.kubernetes.io/managed-by: byzantine-operator
    app.kubernetes.io/name: byzantine
    byzantine.dev/service: wallet
  name: wallet
  ownerReferences:
  - apiVersion: byzantine.dev/v1alpha1
    controller: true
    kind: ByzantineService
    name: wallet
    uid: 11111111-2222-3333-4444-555555555555
spec:
  minAvailable: 7
  selector:
    matchLabels:
      byzantine.dev/service: wallet
  unhealthyPodEvictionPolicy: IfHealthyBudget
