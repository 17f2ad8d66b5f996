---
apiVersion: v1
data:
  ca.crt: |
    -----BEGIN CERTIFICATE-----
  sidecar-23637784df.yaml: |
    app:
      address: 127.0.0.1:8080
      concurrentReads: false
      healthPath: /healthz
      secret: /var/run/secrets/byzantine-randomness/secret
      state:
        appliedPath: /byzantine/applied
        snapshotPath: /byzantine/snapshot
        type: Durable
      timeout: 30s
    consensus:
      checkpointInterval: 128
      clockBound: 1s
      requestTimeout: 2s
    data: /var/lib/byzantine/data
    enrolment:
      caFile: /etc/byzantine/ca.crt
      service: wallet.bank.cluster.local
      tokenFile: /var/run/secrets/byzantine/token
      url: https://byzantine-operator.byzantine-system.svc:8443
    http:
      corsAllowOrigins: []
      dropRequestHeaders: []
      dropResponseHeaders: []
      keyRetention: 1h
      maxBodyBytes: 134217728
      unorderedPaths: []
    keys: /var/lib/byzantine/keys
    listen:
      admin: 0.0.0.0:15082
      http: 0.0.0.0:15080
      peer: 0.0.0.0:15081
    log:
      format: json
      level: info
    membership: /var/lib/byzantine/membership
    peers:
    - wallet-0.bank.svc:15081
    - wallet-1.bank.svc:15081
    - wallet-2.bank.svc:15081
    - wallet-3.bank.svc:15081
    proofs:
      transport: Auto
    storage:
      keepBodies: 24h
  sidecar.yaml: |
    app:
      address: 127.0.0.1:8080
      concurrentReads: false
      healthPath: /healthz
      secret: /var/run/secrets/byzantine-randomness/secret
      state:
        appliedPath: /byzantine/applied
        snapshotPath: /byzantine/snapshot
        type: Durable
      timeout: 30s
    consensus:
      checkpointInterval: 128
      clockBound: 1s
      requestTimeout: 2s
    data: /var/lib/byzantine/data
    enrolment:
      caFile: /etc/byzantine/ca.crt
      service: wallet.bank.cluster.local
      tokenFile: /var/run/secrets/byzantine/token
      url: https://byzantine-operator.byzantine-system.svc:8443
    http:
      corsAllowOrigins: []
      dropRequestHeaders: []
      dropResponseHeaders: []
      keyRetention: 1h
      maxBodyBytes: 134217728
      unorderedPaths: []
    keys: /var/lib/byzantine/keys
    listen:
      admin: 0.0.0.0:15082
      http: 0.0.0.0:15080
      peer: 0.0.0.0:15081
    log:
      format: json
      level: info
    membership: /var/lib/byzantine/membership
    peers:
    - wallet-0.bank.svc:15081
    - wallet-1.bank.svc:15081
    - wallet-2.bank.svc:15081
    - wallet-3.bank.svc:15081
    proofs:
      transport: Auto
    storage:
      keepBodies: 24h
kind: ConfigMap
metadata:
  annotations:
    byzantine.dev/applied: 164e5ca6df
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
    byzantine.dev/applied: f833deb038
  labels:
    app.kubernetes.io/managed-by: byzantine-operator
    app.kubernetes.io/name: byzantine
    byzantine.dev/service: wallet
  name: wallet-randomness
  ownerReferences: []
stringData:
  behavior: |
    9
  start: |
    0
type: Opaque
---
apiVersion: apps/v1
data:
  app:
    args: []
    command: []
    env: []
    files: []
    image: byzantine/wallet:dev
  config: |
    app:
      address: 127.0.0.1:8080
      concurrentReads: false
      healthPath: /healthz
      secret: /var/run/secrets/byzantine-randomness/secret
      state:
        appliedPath: /byzantine/applied
        snapshotPath: /byzantine/snapshot
        type: Durable
      timeout: 30s
    consensus:
      checkpointInterval: 128
      clockBound: 1s
      requestTimeout: 2s
    data: /var/lib/byzantine/data
    enrolment:
      caFile: /etc/byzantine/ca.crt
      service: wallet.bank.cluster.local
      tokenFile: /var/run/secrets/byzantine/token
      url: https://byzantine-operator.byzantine-system.svc:8443
    http:
      corsAllowOrigins: []
      dropRequestHeaders: []
      dropResponseHeaders: []
      keyRetention: 1h
      maxBodyBytes: 134217728
      unorderedPaths: []
    keys: /var/lib/byzantine/keys
    listen:
      admin: 0.0.0.0:15082
      http: 0.0.0.0:15080
      peer: 0.0.0.0:15081
    log:
      format: json
      level: info
    membership: /var/lib/byzantine/membership
    peers:
    - wallet-0.bank.svc:15081
    - wallet-1.bank.svc:15081
    - wallet-2.bank.svc:15081
    - wallet-3.bank.svc:15081
    proofs:
      transport: Auto
    storage:
      keepBodies: 24h
  http:
    cors:
      allowOrigins: []
    dropRequestHeaders: []
    dropResponseHeaders: []
    keyRetention: 1h
    maxBodyBytes: 134217728
    unorderedPaths: []
  template:
    metadata:
      annotations:
        prometheus.io/path: /metrics
        prometheus.io/port: '15082'
        prometheus.io/scrape: 'true'
      labels:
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
      - env:
        - name: PORT
          value: '8080'
        - name: BYZANTINE_REPLICA
          value: '0'
        image: byzantine/wallet:dev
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
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        terminationMessagePolicy: FallbackToLogsOnError
        volumeMounts:
        - mountPath: /tmp
          name: tmp
        - mountPath: /data
          name: app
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
        image: byzantine/sidecar:dev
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
          - key: sidecar-23637784df.yaml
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
kind: ControllerRevision
metadata:
  annotations:
    byzantine.dev/applied: f11bd477d8
  labels:
    app.kubernetes.io/instance: wallet
    app.kubernetes.io/managed-by: byzantine-operator
    app.kubernetes.io/name: byzantine
    byzantine.dev/replica: '0'
    byzantine.dev/service: wallet
  name: wallet-0-447505d4c0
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
    args: []
    command: []
    env: []
    files: []
    image: byzantine/wallet:dev
  config: |
    app:
      address: 127.0.0.1:8080
      concurrentReads: false
      healthPath: /healthz
      secret: /var/run/secrets/byzantine-randomness/secret
      state:
        appliedPath: /byzantine/applied
        snapshotPath: /byzantine/snapshot
        type: Durable
      timeout: 30s
    consensus:
      checkpointInterval: 128
      clockBound: 1s
      requestTimeout: 2s
    data: /var/lib/byzantine/data
    enrolment:
      caFile: /etc/byzantine/ca.crt
      service: wallet.bank.cluster.local
      tokenFile: /var/run/secrets/byzantine/token
      url: https://byzantine-operator.byzantine-system.svc:8443
    http:
      corsAllowOrigins: []
      dropRequestHeaders: []
      dropResponseHeaders: []
      keyRetention: 1h
      maxBodyBytes: 134217728
      unorderedPaths: []
    keys: /var/lib/byzantine/keys
    listen:
      admin: 0.0.0.0:15082
      http: 0.0.0.0:15080
      peer: 0.0.0.0:15081
    log:
      format: json
      level: info
    membership: /var/lib/byzantine/membership
    peers:
    - wallet-0.bank.svc:15081
    - wallet-1.bank.svc:15081
    - wallet-2.bank.svc:15081
    - wallet-3.bank.svc:15081
    proofs:
      transport: Auto
    storage:
      keepBodies: 24h
  http:
    cors:
      allowOrigins: []
    dropRequestHeaders: []
    dropResponseHeaders: []
    keyRetention: 1h
    maxBodyBytes: 134217728
    unorderedPaths: []
  template:
    metadata:
      annotations:
        prometheus.io/path: /metrics
        prometheus.io/port: '15082'
        prometheus.io/scrape: 'true'
      labels:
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
      - env:
        - name: PORT
          value: '8080'
        - name: BYZANTINE_REPLICA
          value: '3'
        image: byzantine/wallet:dev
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
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        terminationMessagePolicy: FallbackToLogsOnError
        volumeMounts:
        - mountPath: /tmp
          name: tmp
        - mountPath: /data
          name: app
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
        image: byzantine/sidecar:dev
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
          - key: sidecar-23637784df.yaml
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
kind: ControllerRevision
metadata:
  annotations:
    byzantine.dev/applied: 0493085f44
  labels:
    app.kubernetes.io/instance: wallet
    app.kubernetes.io/managed-by: byzantine-operator
    app.kubernetes.io/name: byzantine
    byzantine.dev/replica: '3'
    byzantine.dev/service: wallet
  name: wallet-3-c97ddedcc8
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
    byzantine.dev/applied: 19b41ae606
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
  type: ClusterIP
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
kind: PersistentVolumeClaim
metadata:
  annotations:
    byzantine.dev/applied: 539a791412
    byzantine.dev/incarnation: '1'
  labels:
    app.kubernetes.io/managed-by: byzantine-operator
    app.kubernetes.io/name: byzantine
    byzantine.dev/replica: '0'
    byzantine.dev/service: wallet
  name: wallet-0-ledger
  ownerReferences: []
spec:
  accessModes:
  - ReadWriteOnce
  resources:
    requests:
      storage: 32Gi
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  annotations:
    byzantine.dev/applied: 283f548e54
    byzantine.dev/incarnation: '1'
  labels:
    app.kubernetes.io/managed-by: byzantine-operator
    app.kubernetes.io/name: byzantine
    byzantine.dev/replica: '0'
    byzantine.dev/service: wallet
  name: wallet-0-app
  ownerReferences: []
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
    byzantine.dev/applied: 27b93c390b
    byzantine.dev/incarnation: '1'
  labels:
    app.kubernetes.io/managed-by: byzantine-operator
    app.kubernetes.io/name: byzantine
    byzantine.dev/replica: '3'
    byzantine.dev/service: wallet
  name: wallet-3-ledger
  ownerReferences: []
spec:
  accessModes:
  - ReadWriteOnce
  resources:
    requests:
      storage: 32Gi
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  annotations:
    byzantine.dev/applied: dc45ec957f
    byzantine.dev/incarnation: '1'
  labels:
    app.kubernetes.io/managed-by: byzantine-operator
    app.kubernetes.io/name: byzantine
    byzantine.dev/replica: '3'
    byzantine.dev/service: wallet
  name: wallet-3-app
  ownerReferences: []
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
    byzantine.dev/applied: 2bce9f3838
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
        byzantine.dev/revision: 447505d4c0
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
      - env:
        - name: PORT
          value: '8080'
        - name: BYZANTINE_REPLICA
          value: '0'
        image: byzantine/wallet:dev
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
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        terminationMessagePolicy: FallbackToLogsOnError
        volumeMounts:
        - mountPath: /tmp
          name: tmp
        - mountPath: /data
          name: app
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
        image: byzantine/sidecar:dev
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
          - key: sidecar-23637784df.yaml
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
  updateStrategy:
    type: OnDelete
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  annotations:
    byzantine.dev/applied: 35df0c00e5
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
        byzantine.dev/revision: c97ddedcc8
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
      - env:
        - name: PORT
          value: '8080'
        - name: BYZANTINE_REPLICA
          value: '3'
        image: byzantine/wallet:dev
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
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        terminationMessagePolicy: FallbackToLogsOnError
        volumeMounts:
        - mountPath: /tmp
          name: tmp
        - mountPath: /data
          name: app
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
        image: byzantine/sidecar:dev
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
          - key: sidecar-23637784df.yaml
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
  updateStrategy:
    type: OnDelete
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  annotations:
    byzantine.dev/applied: a5bf1a3b2f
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
  minAvailable: 3
  selector:
    matchLabels:
      byzantine.dev/service: wallet
  unhealthyPodEvictionPolicy: IfHealthyBudget
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  annotations:
    byzantine.dev/applied: 56e411d434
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
  ingress:
  - ports:
    - port: 15080
      protocol: TCP
  - ports:
    - port: 15008
      protocol: TCP
  - from:
    - podSelector:
        matchLabels:
          byzantine.dev/service: wallet
    ports:
    - port: 15081
      protocol: TCP
  - from:
    - namespaceSelector:
        matchLabels:
          kubernetes.io/metadata.name: byzantine-system
      podSelector:
        matchLabels:
          app.kubernetes.io/name: byzantine-operator
    - namespaceSelector:
        matchLabels:
          byzantine.dev/monitoring: 'true'
    ports:
    - port: 15082
      protocol: TCP
  podSelector:
    matchLabels:
      byzantine.dev/service: wallet
  policyTypes:
  - Ingress
