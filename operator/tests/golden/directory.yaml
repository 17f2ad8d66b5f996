---
apiVersion: v1
data:
  ca.crt: |
    -----BEGIN CERTIFICATE-----
  sidecar-d80c91657e.yaml: |
    app:
      address: 127.0.0.1:8080
      concurrentReads: false
      determinism:
        library: /byzantine/libbyzantine.so
        page: /byzantine/page
        start: 0
      secret: /var/run/secrets/byzantine-randomness/secret
      state:
        type: Directory
      timeout: 30s
    consensus:
      checkpointInterval: 128
      clockBound: 1s
      requestTimeout: 2s
    data: /var/lib/byzantine/data
    directory:
      control: /byzantine/launcher/control.sock
      displaced: /var/lib/byzantine-app/displaced
      roots:
      - name: data
        path: /var/lib/byzantine-app/state
    enrolment:
      caFile: /etc/byzantine/ca.crt
      service: packages.bank.cluster.local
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
    launcher: /byzantine/launcher/byz-launch
    listen:
      admin: 0.0.0.0:15082
      http: 0.0.0.0:15080
      peer: 0.0.0.0:15081
    log:
      format: json
      level: info
    membership: /var/lib/byzantine/membership
    peers:
    - packages-0.bank.svc:15081
    - packages-1.bank.svc:15081
    - packages-2.bank.svc:15081
    - packages-3.bank.svc:15081
    proofs:
      transport: Auto
    storage:
      keepBodies: 24h
  sidecar.yaml: |
    app:
      address: 127.0.0.1:8080
      concurrentReads: false
      determinism:
        library: /byzantine/libbyzantine.so
        page: /byzantine/page
        start: 0
      secret: /var/run/secrets/byzantine-randomness/secret
      state:
        type: Directory
      timeout: 30s
    consensus:
      checkpointInterval: 128
      clockBound: 1s
      requestTimeout: 2s
    data: /var/lib/byzantine/data
    directory:
      control: /byzantine/launcher/control.sock
      displaced: /var/lib/byzantine-app/displaced
      roots:
      - name: data
        path: /var/lib/byzantine-app/state
    enrolment:
      caFile: /etc/byzantine/ca.crt
      service: packages.bank.cluster.local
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
    launcher: /byzantine/launcher/byz-launch
    listen:
      admin: 0.0.0.0:15082
      http: 0.0.0.0:15080
      peer: 0.0.0.0:15081
    log:
      format: json
      level: info
    membership: /var/lib/byzantine/membership
    peers:
    - packages-0.bank.svc:15081
    - packages-1.bank.svc:15081
    - packages-2.bank.svc:15081
    - packages-3.bank.svc:15081
    proofs:
      transport: Auto
    storage:
      keepBodies: 24h
kind: ConfigMap
metadata:
  annotations:
    byzantine.dev/applied: 021558e69c
  labels:
    app.kubernetes.io/instance: packages
    app.kubernetes.io/managed-by: byzantine-operator
    app.kubernetes.io/name: byzantine
    byzantine.dev/service: packages
  name: packages-byzantine
  ownerReferences:
  - apiVersion: byzantine.dev/v1alpha1
    controller: true
    kind: ByzantineService
    name: packages
    uid: 11111111-2222-3333-4444-555555555555
---
apiVersion: v1
immutable: true
kind: Secret
metadata:
  annotations:
    byzantine.dev/applied: 1e7cbde86c
  labels:
    app.kubernetes.io/managed-by: byzantine-operator
    app.kubernetes.io/name: byzantine
    byzantine.dev/service: packages
  name: packages-randomness
  ownerReferences: []
stringData:
  behavior: |
    9
  restart-at-most: |
    50000
  start: |
    0
type: Opaque
---
apiVersion: apps/v1
data:
  app:
    args:
    - run
    - --host=127.0.0.1
    - --port=8080
    - --disable-fallback
    - --authenticate=.
    - --passwords=.
    - /data
    command:
    - /usr/bin/python3
    - -m
    - pypiserver
    env: []
    files: []
    image: byzantine/pypiserver:dev
  config: |
    app:
      address: 127.0.0.1:8080
      concurrentReads: false
      determinism:
        library: /byzantine/libbyzantine.so
        page: /byzantine/page
        start: 0
      secret: /var/run/secrets/byzantine-randomness/secret
      state:
        type: Directory
      timeout: 30s
    consensus:
      checkpointInterval: 128
      clockBound: 1s
      requestTimeout: 2s
    data: /var/lib/byzantine/data
    directory:
      control: /byzantine/launcher/control.sock
      displaced: /var/lib/byzantine-app/displaced
      roots:
      - name: data
        path: /var/lib/byzantine-app/state
    enrolment:
      caFile: /etc/byzantine/ca.crt
      service: packages.bank.cluster.local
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
    launcher: /byzantine/launcher/byz-launch
    listen:
      admin: 0.0.0.0:15082
      http: 0.0.0.0:15080
      peer: 0.0.0.0:15081
    log:
      format: json
      level: info
    membership: /var/lib/byzantine/membership
    peers:
    - packages-0.bank.svc:15081
    - packages-1.bank.svc:15081
    - packages-2.bank.svc:15081
    - packages-3.bank.svc:15081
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
        app.kubernetes.io/instance: packages
        app.kubernetes.io/managed-by: byzantine-operator
        app.kubernetes.io/name: byzantine
        byzantine.dev/replica: '0'
        byzantine.dev/service: packages
    spec:
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  byzantine.dev/service: packages
              topologyKey: kubernetes.io/hostname
            weight: 100
      automountServiceAccountToken: false
      containers:
      - args:
        - run
        - --host=127.0.0.1
        - --port=8080
        - --disable-fallback
        - --authenticate=.
        - --passwords=.
        - /data
        command:
        - /byzantine/launcher/byz-launch
        - --control
        - /byzantine/launcher/control.sock
        - --
        - /usr/bin/python3
        - -m
        - pypiserver
        env:
        - name: PORT
          value: '8080'
        - name: BYZANTINE_REPLICA
          value: '0'
        - name: LD_PRELOAD
          value: /byzantine/libbyzantine.so
        - name: BYZANTINE_PAGE
          value: /byzantine/page
        - name: BYZANTINE_START
          value: '1'
        - name: UV_THREADPOOL_SIZE
          value: '1'
        - name: BYZANTINE_SCRATCH
          value: /tmp
        image: byzantine/pypiserver:dev
        lifecycle:
          preStop:
            httpGet:
              path: /wait-for-drain
              port: 15082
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
        - mountPath: /byzantine
          name: inputs
        - mountPath: /byzantine/launcher
          name: launcher
          readOnly: true
        - mountPath: /data
          name: app
          subPath: state
      enableServiceLinks: false
      initContainers:
      - args:
        - --config
        - /etc/byzantine/sidecar.yaml
        - --replica
        - '0'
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
        - mountPath: /byzantine/launcher
          name: launcher
        - mountPath: /var/lib/byzantine-app
          name: app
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
            byzantine.dev/service: packages
        maxSkew: 1
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: ScheduleAnyway
      - labelSelector:
          matchLabels:
            byzantine.dev/service: packages
        maxSkew: 1
        topologyKey: topology.kubernetes.io/zone
        whenUnsatisfiable: ScheduleAnyway
      volumes:
      - configMap:
          items:
          - key: sidecar-d80c91657e.yaml
            path: sidecar.yaml
          - key: ca.crt
            path: ca.crt
          name: packages-byzantine
        name: config
      - name: ledger
        persistentVolumeClaim:
          claimName: packages-0-ledger
      - name: token
        projected:
          sources:
          - serviceAccountToken:
              audience: byzantine-operator
              expirationSeconds: 600
              path: token
      - name: randomness
        secret:
          secretName: packages-randomness
      - emptyDir:
          medium: Memory
          sizeLimit: 1Mi
        name: inputs
      - emptyDir: {}
        name: tmp
      - name: app
        persistentVolumeClaim:
          claimName: packages-0-app
      - emptyDir:
          medium: Memory
          sizeLimit: 8Mi
        name: launcher
kind: ControllerRevision
metadata:
  annotations:
    byzantine.dev/applied: dab10c2668
  labels:
    app.kubernetes.io/instance: packages
    app.kubernetes.io/managed-by: byzantine-operator
    app.kubernetes.io/name: byzantine
    byzantine.dev/replica: '0'
    byzantine.dev/service: packages
  name: packages-0-9207e3e72a
  ownerReferences:
  - apiVersion: byzantine.dev/v1alpha1
    controller: true
    kind: ByzantineService
    name: packages
    uid: 11111111-2222-3333-4444-555555555555
revision: 1
---
apiVersion: apps/v1
data:
  app:
    args:
    - run
    - --host=127.0.0.1
    - --port=8080
    - --disable-fallback
    - --authenticate=.
    - --passwords=.
    - /data
    command:
    - /usr/bin/python3
    - -m
    - pypiserver
    env: []
    files: []
    image: byzantine/pypiserver:dev
  config: |
    app:
      address: 127.0.0.1:8080
      concurrentReads: false
      determinism:
        library: /byzantine/libbyzantine.so
        page: /byzantine/page
        start: 0
      secret: /var/run/secrets/byzantine-randomness/secret
      state:
        type: Directory
      timeout: 30s
    consensus:
      checkpointInterval: 128
      clockBound: 1s
      requestTimeout: 2s
    data: /var/lib/byzantine/data
    directory:
      control: /byzantine/launcher/control.sock
      displaced: /var/lib/byzantine-app/displaced
      roots:
      - name: data
        path: /var/lib/byzantine-app/state
    enrolment:
      caFile: /etc/byzantine/ca.crt
      service: packages.bank.cluster.local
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
    launcher: /byzantine/launcher/byz-launch
    listen:
      admin: 0.0.0.0:15082
      http: 0.0.0.0:15080
      peer: 0.0.0.0:15081
    log:
      format: json
      level: info
    membership: /var/lib/byzantine/membership
    peers:
    - packages-0.bank.svc:15081
    - packages-1.bank.svc:15081
    - packages-2.bank.svc:15081
    - packages-3.bank.svc:15081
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
        app.kubernetes.io/instance: packages
        app.kubernetes.io/managed-by: byzantine-operator
        app.kubernetes.io/name: byzantine
        byzantine.dev/replica: '3'
        byzantine.dev/service: packages
    spec:
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  byzantine.dev/service: packages
              topologyKey: kubernetes.io/hostname
            weight: 100
      automountServiceAccountToken: false
      containers:
      - args:
        - run
        - --host=127.0.0.1
        - --port=8080
        - --disable-fallback
        - --authenticate=.
        - --passwords=.
        - /data
        command:
        - /byzantine/launcher/byz-launch
        - --control
        - /byzantine/launcher/control.sock
        - --
        - /usr/bin/python3
        - -m
        - pypiserver
        env:
        - name: PORT
          value: '8080'
        - name: BYZANTINE_REPLICA
          value: '3'
        - name: LD_PRELOAD
          value: /byzantine/libbyzantine.so
        - name: BYZANTINE_PAGE
          value: /byzantine/page
        - name: BYZANTINE_START
          value: '1'
        - name: UV_THREADPOOL_SIZE
          value: '1'
        - name: BYZANTINE_SCRATCH
          value: /tmp
        image: byzantine/pypiserver:dev
        lifecycle:
          preStop:
            httpGet:
              path: /wait-for-drain
              port: 15082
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
        - mountPath: /byzantine
          name: inputs
        - mountPath: /byzantine/launcher
          name: launcher
          readOnly: true
        - mountPath: /data
          name: app
          subPath: state
      enableServiceLinks: false
      initContainers:
      - args:
        - --config
        - /etc/byzantine/sidecar.yaml
        - --replica
        - '3'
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
        - mountPath: /byzantine/launcher
          name: launcher
        - mountPath: /var/lib/byzantine-app
          name: app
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
            byzantine.dev/service: packages
        maxSkew: 1
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: ScheduleAnyway
      - labelSelector:
          matchLabels:
            byzantine.dev/service: packages
        maxSkew: 1
        topologyKey: topology.kubernetes.io/zone
        whenUnsatisfiable: ScheduleAnyway
      volumes:
      - configMap:
          items:
          - key: sidecar-d80c91657e.yaml
            path: sidecar.yaml
          - key: ca.crt
            path: ca.crt
          name: packages-byzantine
        name: config
      - name: ledger
        persistentVolumeClaim:
          claimName: packages-3-ledger
      - name: token
        projected:
          sources:
          - serviceAccountToken:
              audience: byzantine-operator
              expirationSeconds: 600
              path: token
      - name: randomness
        secret:
          secretName: packages-randomness
      - emptyDir:
          medium: Memory
          sizeLimit: 1Mi
        name: inputs
      - emptyDir: {}
        name: tmp
      - name: app
        persistentVolumeClaim:
          claimName: packages-3-app
      - emptyDir:
          medium: Memory
          sizeLimit: 8Mi
        name: launcher
kind: ControllerRevision
metadata:
  annotations:
    byzantine.dev/applied: f286342975
  labels:
    app.kubernetes.io/instance: packages
    app.kubernetes.io/managed-by: byzantine-operator
    app.kubernetes.io/name: byzantine
    byzantine.dev/replica: '3'
    byzantine.dev/service: packages
  name: packages-3-3ed6c8f526
  ownerReferences:
  - apiVersion: byzantine.dev/v1alpha1
    controller: true
    kind: ByzantineService
    name: packages
    uid: 11111111-2222-3333-4444-555555555555
revision: 1
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    byzantine.dev/applied: 1eaab5aeed
  labels:
    app.kubernetes.io/instance: packages
    app.kubernetes.io/managed-by: byzantine-operator
    app.kubernetes.io/name: byzantine
    byzantine.dev/service: packages
  name: packages
  ownerReferences:
  - apiVersion: byzantine.dev/v1alpha1
    controller: true
    kind: ByzantineService
    name: packages
    uid: 11111111-2222-3333-4444-555555555555
spec:
  ipFamilyPolicy: PreferDualStack
  ports:
  - name: http
    port: 80
    protocol: TCP
    targetPort: 15080
  selector:
    byzantine.dev/service: packages
  type: ClusterIP
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    byzantine.dev/applied: 948ff44819
  labels:
    app.kubernetes.io/instance: packages
    app.kubernetes.io/managed-by: byzantine-operator
    app.kubernetes.io/name: byzantine
    byzantine.dev/replica: '0'
    byzantine.dev/service: packages
  name: packages-0
  ownerReferences:
  - apiVersion: byzantine.dev/v1alpha1
    controller: true
    kind: ByzantineService
    name: packages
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
    byzantine.dev/service: packages
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    byzantine.dev/applied: 6d10756690
  labels:
    app.kubernetes.io/instance: packages
    app.kubernetes.io/managed-by: byzantine-operator
    app.kubernetes.io/name: byzantine
    byzantine.dev/replica: '3'
    byzantine.dev/service: packages
  name: packages-3
  ownerReferences:
  - apiVersion: byzantine.dev/v1alpha1
    controller: true
    kind: ByzantineService
    name: packages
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
    byzantine.dev/service: packages
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  annotations:
    byzantine.dev/applied: af6352d9a8
    byzantine.dev/incarnation: '1'
  labels:
    app.kubernetes.io/managed-by: byzantine-operator
    app.kubernetes.io/name: byzantine
    byzantine.dev/replica: '0'
    byzantine.dev/service: packages
  name: packages-0-ledger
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
    byzantine.dev/applied: db4d04833a
    byzantine.dev/incarnation: '1'
  labels:
    app.kubernetes.io/managed-by: byzantine-operator
    app.kubernetes.io/name: byzantine
    byzantine.dev/replica: '0'
    byzantine.dev/service: packages
  name: packages-0-app
  ownerReferences: []
spec:
  accessModes:
  - ReadWriteOnce
  resources:
    requests:
      storage: 15Gi
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  annotations:
    byzantine.dev/applied: 9ed07ad55e
    byzantine.dev/incarnation: '1'
  labels:
    app.kubernetes.io/managed-by: byzantine-operator
    app.kubernetes.io/name: byzantine
    byzantine.dev/replica: '3'
    byzantine.dev/service: packages
  name: packages-3-ledger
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
    byzantine.dev/applied: 8718e4d704
    byzantine.dev/incarnation: '1'
  labels:
    app.kubernetes.io/managed-by: byzantine-operator
    app.kubernetes.io/name: byzantine
    byzantine.dev/replica: '3'
    byzantine.dev/service: packages
  name: packages-3-app
  ownerReferences: []
spec:
  accessModes:
  - ReadWriteOnce
  resources:
    requests:
      storage: 15Gi
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  annotations:
    byzantine.dev/applied: 0b99d4386b
  labels:
    app.kubernetes.io/instance: packages
    app.kubernetes.io/managed-by: byzantine-operator
    app.kubernetes.io/name: byzantine
    byzantine.dev/replica: '0'
    byzantine.dev/service: packages
  name: packages-0
  ownerReferences:
  - apiVersion: byzantine.dev/v1alpha1
    controller: true
    kind: ByzantineService
    name: packages
    uid: 11111111-2222-3333-4444-555555555555
spec:
  podManagementPolicy: Parallel
  replicas: 1
  revisionHistoryLimit: 1
  selector:
    matchLabels:
      byzantine.dev/replica: '0'
      byzantine.dev/service: packages
  serviceName: packages-0
  template:
    metadata:
      annotations:
        byzantine.dev/revision: 9207e3e72a
        cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes: inputs,tmp,launcher
        config.linkerd.io/skip-inbound-ports: 15081,15082
        config.linkerd.io/skip-outbound-ports: '15081'
        prometheus.io/path: /metrics
        prometheus.io/port: '15082'
        prometheus.io/scrape: 'true'
        sidecar.istio.io/rewriteAppHTTPProbers: 'false'
        traffic.sidecar.istio.io/excludeInboundPorts: 15081,15082
        traffic.sidecar.istio.io/excludeOutboundPorts: '15081'
      labels:
        app.kubernetes.io/instance: packages
        app.kubernetes.io/managed-by: byzantine-operator
        app.kubernetes.io/name: byzantine
        byzantine.dev/replica: '0'
        byzantine.dev/service: packages
    spec:
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  byzantine.dev/service: packages
              topologyKey: kubernetes.io/hostname
            weight: 100
      automountServiceAccountToken: false
      containers:
      - args:
        - run
        - --host=127.0.0.1
        - --port=8080
        - --disable-fallback
        - --authenticate=.
        - --passwords=.
        - /data
        command:
        - /byzantine/launcher/byz-launch
        - --control
        - /byzantine/launcher/control.sock
        - --
        - /usr/bin/python3
        - -m
        - pypiserver
        env:
        - name: PORT
          value: '8080'
        - name: BYZANTINE_REPLICA
          value: '0'
        - name: LD_PRELOAD
          value: /byzantine/libbyzantine.so
        - name: BYZANTINE_PAGE
          value: /byzantine/page
        - name: BYZANTINE_START
          value: '1'
        - name: UV_THREADPOOL_SIZE
          value: '1'
        - name: BYZANTINE_SCRATCH
          value: /tmp
        image: byzantine/pypiserver:dev
        lifecycle:
          preStop:
            httpGet:
              path: /wait-for-drain
              port: 15082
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
        - mountPath: /byzantine
          name: inputs
        - mountPath: /byzantine/launcher
          name: launcher
          readOnly: true
        - mountPath: /data
          name: app
          subPath: state
      enableServiceLinks: false
      initContainers:
      - args:
        - --config
        - /etc/byzantine/sidecar.yaml
        - --replica
        - '0'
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
        - mountPath: /byzantine/launcher
          name: launcher
        - mountPath: /var/lib/byzantine-app
          name: app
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
            byzantine.dev/service: packages
        maxSkew: 1
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: ScheduleAnyway
      - labelSelector:
          matchLabels:
            byzantine.dev/service: packages
        maxSkew: 1
        topologyKey: topology.kubernetes.io/zone
        whenUnsatisfiable: ScheduleAnyway
      volumes:
      - configMap:
          items:
          - key: sidecar-d80c91657e.yaml
            path: sidecar.yaml
          - key: ca.crt
            path: ca.crt
          name: packages-byzantine
        name: config
      - name: ledger
        persistentVolumeClaim:
          claimName: packages-0-ledger
      - name: token
        projected:
          sources:
          - serviceAccountToken:
              audience: byzantine-operator
              expirationSeconds: 600
              path: token
      - name: randomness
        secret:
          secretName: packages-randomness
      - emptyDir:
          medium: Memory
          sizeLimit: 1Mi
        name: inputs
      - emptyDir: {}
        name: tmp
      - name: app
        persistentVolumeClaim:
          claimName: packages-0-app
      - emptyDir:
          medium: Memory
          sizeLimit: 8Mi
        name: launcher
  updateStrategy:
    type: OnDelete
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  annotations:
    byzantine.dev/applied: 2450885db5
  labels:
    app.kubernetes.io/instance: packages
    app.kubernetes.io/managed-by: byzantine-operator
    app.kubernetes.io/name: byzantine
    byzantine.dev/replica: '3'
    byzantine.dev/service: packages
  name: packages-3
  ownerReferences:
  - apiVersion: byzantine.dev/v1alpha1
    controller: true
    kind: ByzantineService
    name: packages
    uid: 11111111-2222-3333-4444-555555555555
spec:
  podManagementPolicy: Parallel
  replicas: 1
  revisionHistoryLimit: 1
  selector:
    matchLabels:
      byzantine.dev/replica: '3'
      byzantine.dev/service: packages
  serviceName: packages-3
  template:
    metadata:
      annotations:
        byzantine.dev/revision: 3ed6c8f526
        cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes: inputs,tmp,launcher
        config.linkerd.io/skip-inbound-ports: 15081,15082
        config.linkerd.io/skip-outbound-ports: '15081'
        prometheus.io/path: /metrics
        prometheus.io/port: '15082'
        prometheus.io/scrape: 'true'
        sidecar.istio.io/rewriteAppHTTPProbers: 'false'
        traffic.sidecar.istio.io/excludeInboundPorts: 15081,15082
        traffic.sidecar.istio.io/excludeOutboundPorts: '15081'
      labels:
        app.kubernetes.io/instance: packages
        app.kubernetes.io/managed-by: byzantine-operator
        app.kubernetes.io/name: byzantine
        byzantine.dev/replica: '3'
        byzantine.dev/service: packages
    spec:
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  byzantine.dev/service: packages
              topologyKey: kubernetes.io/hostname
            weight: 100
      automountServiceAccountToken: false
      containers:
      - args:
        - run
        - --host=127.0.0.1
        - --port=8080
        - --disable-fallback
        - --authenticate=.
        - --passwords=.
        - /data
        command:
        - /byzantine/launcher/byz-launch
        - --control
        - /byzantine/launcher/control.sock
        - --
        - /usr/bin/python3
        - -m
        - pypiserver
        env:
        - name: PORT
          value: '8080'
        - name: BYZANTINE_REPLICA
          value: '3'
        - name: LD_PRELOAD
          value: /byzantine/libbyzantine.so
        - name: BYZANTINE_PAGE
          value: /byzantine/page
        - name: BYZANTINE_START
          value: '1'
        - name: UV_THREADPOOL_SIZE
          value: '1'
        - name: BYZANTINE_SCRATCH
          value: /tmp
        image: byzantine/pypiserver:dev
        lifecycle:
          preStop:
            httpGet:
              path: /wait-for-drain
              port: 15082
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
        - mountPath: /byzantine
          name: inputs
        - mountPath: /byzantine/launcher
          name: launcher
          readOnly: true
        - mountPath: /data
          name: app
          subPath: state
      enableServiceLinks: false
      initContainers:
      - args:
        - --config
        - /etc/byzantine/sidecar.yaml
        - --replica
        - '3'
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
        - mountPath: /byzantine/launcher
          name: launcher
        - mountPath: /var/lib/byzantine-app
          name: app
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
            byzantine.dev/service: packages
        maxSkew: 1
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: ScheduleAnyway
      - labelSelector:
          matchLabels:
            byzantine.dev/service: packages
        maxSkew: 1
        topologyKey: topology.kubernetes.io/zone
        whenUnsatisfiable: ScheduleAnyway
      volumes:
      - configMap:
          items:
          - key: sidecar-d80c91657e.yaml
            path: sidecar.yaml
          - key: ca.crt
            path: ca.crt
          name: packages-byzantine
        name: config
      - name: ledger
        persistentVolumeClaim:
          claimName: packages-3-ledger
      - name: token
        projected:
          sources:
          - serviceAccountToken:
              audience: byzantine-operator
              expirationSeconds: 600
              path: token
      - name: randomness
        secret:
          secretName: packages-randomness
      - emptyDir:
          medium: Memory
          sizeLimit: 1Mi
        name: inputs
      - emptyDir: {}
        name: tmp
      - name: app
        persistentVolumeClaim:
          claimName: packages-3-app
      - emptyDir:
          medium: Memory
          sizeLimit: 8Mi
        name: launcher
  updateStrategy:
    type: OnDelete
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  annotations:
    byzantine.dev/applied: a2143668ed
  labels:
    app.kubernetes.io/instance: packages
    app.kubernetes.io/managed-by: byzantine-operator
    app.kubernetes.io/name: byzantine
    byzantine.dev/service: packages
  name: packages
  ownerReferences:
  - apiVersion: byzantine.dev/v1alpha1
    controller: true
    kind: ByzantineService
    name: packages
    uid: 11111111-2222-3333-4444-555555555555
spec:
  minAvailable: 3
  selector:
    matchLabels:
      byzantine.dev/service: packages
  unhealthyPodEvictionPolicy: IfHealthyBudget
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  annotations:
    byzantine.dev/applied: 34ff4e44f7
  labels:
    app.kubernetes.io/instance: packages
    app.kubernetes.io/managed-by: byzantine-operator
    app.kubernetes.io/name: byzantine
    byzantine.dev/service: packages
  name: packages
  ownerReferences:
  - apiVersion: byzantine.dev/v1alpha1
    controller: true
    kind: ByzantineService
    name: packages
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
          byzantine.dev/service: packages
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
      byzantine.dev/service: packages
  policyTypes:
  - Ingress
