apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: byzantineservices.byzantine.dev
spec:
  group: byzantine.dev
  names:
    categories:
    - all
    - byzantine
    kind: ByzantineService
    plural: byzantineservices
    shortNames:
    - bzs
    singular: byzantineservice
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.faultTolerance
      name: F
      type: integer
    - jsonPath: .status.readyReplicas
      name: Ready
      type: integer
    - jsonPath: .status.replicas
      name: Replicas
      type: integer
    - jsonPath: .status.phase
      name: Phase
      type: string
    - jsonPath: .status.primary
      name: Primary
      type: integer
    - jsonPath: .status.conditions[?(@.type=="Stalled")].reason
      name: Stalled
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    - jsonPath: .status.view
      name: View
      priority: 1
      type: integer
    - jsonPath: .status.app.revision
      name: Revision
      priority: 1
      type: string
    - jsonPath: .status.membership.epoch
      name: Epoch
      priority: 1
      type: integer
    - jsonPath: .status.conditions[?(@.type=="Ready")].reason
      name: Reason
      priority: 1
      type: string
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: A deterministic HTTP service whose answers a quorum of its replicas certifies.
        properties:
          spec:
            description: '`spec`: what is wanted.'
            properties:
              app:
                description: The app.
                properties:
                  args:
                    description: Its arguments.
                    items:
                      type: string
                    maxItems: 64
                    type: array
                  command:
                    description: The container's entry point instead of the image's.
                    items:
                      type: string
                    maxItems: 64
                    type: array
                  concurrentReads:
                    default: false
                    description: |-
                      Whether GET and HEAD may run on the app at the same time, 16 at once. It must then change
                      nothing on any of them, and answer each as if it were alone. Reads of a quick app gain a
                      quarter from it, those of a slow one much more; a `Durable` app gets one request after the
                      other all the same.
                    type: boolean
                  determinism:
                    description: |-
                      Where the app's wall clock and random numbers come from. If absent, they are `Provided` to an
                      app with its state in memory, and its `Own` otherwise. Fixed when the service is made.
                    enum:
                    - Provided
                    - Own
                    type: string
                  env:
                    description: Its environment, at most 64 variables.
                    items:
                      description: A variable of the app's environment.
                      properties:
                        name:
                          description: Its name.
                          maxLength: 256
                          type: string
                          x-kubernetes-validations:
                          - message: a variable's name has letters, digits and _ and starts with no digit; rename it, such as to `LOG_LEVEL`
                            rule: self.matches('^[A-Za-z_][A-Za-z0-9_]*$')
                        value:
                          description: Its value.
                          type: string
                        valueFrom:
                          description: Where Kubernetes takes the value from instead.
                          properties:
                            configMapKeyRef:
                              properties:
                                key:
                                  type: string
                                name:
                                  type: string
                                optional:
                                  type: boolean
                              required:
                              - key
                              - name
                              type: object
                            fieldRef:
                              properties:
                                apiVersion:
                                  type: string
                                fieldPath:
                                  type: string
                              required:
                              - fieldPath
                              type: object
                            fileKeyRef:
                              properties:
                                key:
                                  type: string
                                optional:
                                  type: boolean
                                path:
                                  type: string
                                volumeName:
                                  type: string
                              required:
                              - key
                              - path
                              - volumeName
                              type: object
                            resourceFieldRef:
                              properties:
                                containerName:
                                  type: string
                                divisor:
                                  x-kubernetes-int-or-string: true
                                resource:
                                  type: string
                              required:
                              - resource
                              type: object
                            secretKeyRef:
                              properties:
                                key:
                                  type: string
                                name:
                                  type: string
                                optional:
                                  type: boolean
                              required:
                              - key
                              - name
                              type: object
                          type: object
                      required:
                      - name
                      type: object
                      x-kubernetes-validations:
                      - message: 'env: a variable has either value or valueFrom; remove one of them'
                        rule: '!(has(self.value) && has(self.valueFrom))'
                    maxItems: 64
                    type: array
                    x-kubernetes-list-map-keys:
                    - name
                    x-kubernetes-list-type: map
                  files:
                    description: Configuration mounted as files.
                    items:
                      description: Files that Kubernetes mounts from a `ConfigMap` or a Secret.
                      properties:
                        configMap:
                          description: The `ConfigMap`'s name.
                          maxLength: 253
                          type: string
                        mountPath:
                          description: Where the files appear.
                          maxLength: 1024
                          type: string
                          x-kubernetes-validations:
                          - message: it is not an absolute path without query, dot segments and spaces; start it with /, such as `/healthz`
                            rule: self.matches('^/[!-~]*$') && !self.matches('[?#]|(^|/)[.][.]?(/|$)')
                        secret:
                          description: The Secret's name.
                          maxLength: 253
                          type: string
                      required:
                      - mountPath
                      type: object
                      x-kubernetes-validations:
                      - message: 'app.files: files come from exactly one of configMap and secret; name one of them'
                        rule: has(self.configMap) != has(self.secret)
                    maxItems: 64
                    type: array
                  healthPath:
                    description: |-
                      A path that answers 200 while the app is well; asked often and outside the order. If absent,
                      the app is well while it answers anything but a 5xx to `GET /`.
                    maxLength: 1024
                    type: string
                    x-kubernetes-validations:
                    - message: it is not an absolute path without query, dot segments and spaces; start it with /, such as `/healthz`
                      rule: self.matches('^/[!-~]*$') && !self.matches('[?#]|(^|/)[.][.]?(/|$)')
                  image:
                    description: The container image.
                    maxLength: 1024
                    type: string
                    x-kubernetes-validations:
                    - message: it is not an image reference; write a reference such as `registry.example/wallet@sha256:…`
                      rule: self.matches('^[!-~]+$')
                  port:
                    default: 8080
                    description: The port that it listens on.
                    maximum: 65535.0
                    minimum: 1.0
                    type: integer
                    x-kubernetes-validations:
                    - message: 'app.port: the sidecar listens on 15080, 15081 and 15082 in the same pod; let the app listen elsewhere, such as on 8080'
                      rule: '!(self in [15080, 15081, 15082])'
                  resources:
                    description: Kubernetes resource requests and limits.
                    properties:
                      claims:
                        items:
                          properties:
                            name:
                              type: string
                            request:
                              type: string
                          required:
                          - name
                          type: object
                        type: array
                      limits:
                        additionalProperties:
                          x-kubernetes-int-or-string: true
                        type: object
                      requests:
                        additionalProperties:
                          x-kubernetes-int-or-string: true
                        type: object
                    type: object
                  securityContext:
                    default: {}
                    description: As whom it runs.
                    properties:
                      readOnlyRootFilesystem:
                        description: Whether it can write to its volume and /tmp alone, as it is unless this is false.
                        type: boolean
                      runAsGroup:
                        description: The group that it runs as instead of 65532.
                        maximum: 2147483647.0
                        minimum: 0.0
                        type: integer
                      runAsUser:
                        description: The user that it runs as instead of 65532; never root.
                        maximum: 2147483647.0
                        minimum: 1.0
                        type: integer
                    type: object
                  state:
                    default:
                      type: Memory
                    description: What the app remembers between requests.
                    properties:
                      appliedPath:
                        description: 'Serves `{"ordinal": N}`: the last request whose effect is stored.'
                        maxLength: 1024
                        type: string
                        x-kubernetes-validations:
                        - message: it is not an absolute path without query, dot segments and spaces; start it with /, such as `/healthz`
                          rule: self.matches('^/[!-~]*$') && !self.matches('[?#]|(^|/)[.][.]?(/|$)')
                      mountPath:
                        description: Where the app's volume is mounted.
                        maxLength: 1024
                        type: string
                        x-kubernetes-validations:
                        - message: it is not an absolute path without query, dot segments and spaces; start it with /, such as `/healthz`
                          rule: self.matches('^/[!-~]*$') && !self.matches('[?#]|(^|/)[.][.]?(/|$)')
                      replay:
                        description: |-
                          What happens when a replayed write gives another response than the certified one. The default is
                          `Strict`, and `Report` for services of behavior version 1.
                        enum:
                        - Strict
                        - Report
                        type: string
                      snapshotPath:
                        description: '`GET` takes a snapshot, `PUT` restores one.'
                        maxLength: 1024
                        type: string
                        x-kubernetes-validations:
                        - message: it is not an absolute path without query, dot segments and spaces; start it with /, such as `/healthz`
                          rule: self.matches('^/[!-~]*$') && !self.matches('[?#]|(^|/)[.][.]?(/|$)')
                      type:
                        default: Memory
                        description: Where the state lives.
                        enum:
                        - None
                        - Memory
                        - Durable
                        type: string
                    type: object
                    x-kubernetes-validations:
                    - message: app.state.type is fixed when the service is made, for it decides what is on the volumes; make a new service
                      rule: self.type == oldSelf.type
                    - message: 'app.state.appliedPath: a Durable app must say which request''s effect it has stored; name the path that answers {"ordinal": N}, or choose Memory'
                      rule: self.type != 'Durable' || has(self.appliedPath)
                    - message: 'app.state.mountPath: a Durable app needs a volume; name the directory in which it keeps its data'
                      rule: self.type != 'Durable' || has(self.mountPath)
                    - message: 'app.state: only a Durable app has an appliedPath and a mountPath; remove them, or choose Durable'
                      rule: self.type == 'Durable' || (!has(self.appliedPath) && !has(self.mountPath))
                    - message: 'app.state.snapshotPath: a stateless app has nothing to make a snapshot of; remove it, or choose Memory'
                      rule: self.type != 'None' || !has(self.snapshotPath)
                    - message: 'app.state.replay: a stateless app is never replayed; remove it, or choose Memory'
                      rule: self.type != 'None' || !has(self.replay)
                  timeout:
                    default: 30s
                    description: How long one request may take before its result counts as lost here.
                    maxLength: 32
                    type: string
                    x-kubernetes-validations:
                    - message: write a duration from 10ms to 8784h in ms, s, m and h, such as 500ms, 30s or 24h
                      rule: self.matches('^[0-9]{1,9}(ms|s|m|h)( ?[0-9]{1,9}(ms|s|m|h)){0,3}$') && duration(self.replace(' ', '')) >= duration('10ms') && duration(self.replace(' ', '')) <= duration('8784h')
                required:
                - image
                type: object
                x-kubernetes-validations:
                - message: app.determinism is fixed when the service is made, for an app that is fed its history must find in it what it found then; make a new service
                  rule: has(self.determinism) == has(oldSelf.determinism) && (!has(self.determinism) || self.determinism == oldSelf.determinism)
                - message: 'app.concurrentReads: an app whose time and randomness are provided gets one request after the other; remove it, or choose `determinism: Own`'
                  rule: '!self.concurrentReads || (has(self.determinism) ? self.determinism == ''Own'' : self.state.type != ''Memory'')'
              consensus:
                default:
                  checkpointInterval: 128
                  clockBound: 1s
                  requestTimeout: 2s
                description: How the replicas agree.
                properties:
                  checkpointInterval:
                    default: 128
                    description: 'Sequences between two renewals of the journal: too often is slow, too seldom fills the disk.'
                    maximum: 4096.0
                    minimum: 8.0
                    type: integer
                  clockBound:
                    default: 1s
                    description: How far the replicas' clocks may be apart.
                    maxLength: 32
                    type: string
                    x-kubernetes-validations:
                    - message: write a duration from 10ms to 8784h in ms, s, m and h, such as 500ms, 30s or 24h
                      rule: self.matches('^[0-9]{1,9}(ms|s|m|h)( ?[0-9]{1,9}(ms|s|m|h)){0,3}$') && duration(self.replace(' ', '')) >= duration('10ms') && duration(self.replace(' ', '')) <= duration('8784h')
                  replyQuorum:
                    description: 'k: how many replicas sign a reply''s proof; absent means the ordering quorum.'
                    maximum: 15.0
                    minimum: 3.0
                    type: integer
                  requestTimeout:
                    default: 2s
                    description: How long a request or a view change may wait before the primary is suspected.
                    maxLength: 32
                    type: string
                    x-kubernetes-validations:
                    - message: write a duration from 10ms to 8784h in ms, s, m and h, such as 500ms, 30s or 24h
                      rule: self.matches('^[0-9]{1,9}(ms|s|m|h)( ?[0-9]{1,9}(ms|s|m|h)){0,3}$') && duration(self.replace(' ', '')) >= duration('10ms') && duration(self.replace(' ', '')) <= duration('8784h')
                type: object
                x-kubernetes-validations:
                - message: consensus.replyQuorum is fixed when the service is made, for clients check proofs by it; make a new service
                  rule: has(self.replyQuorum) == has(oldSelf.replyQuorum) && (!has(self.replyQuorum) || self.replyQuorum == oldSelf.replyQuorum)
                - message: consensus.checkpointInterval is fixed when the service is made, for all replicas must take their snapshots alike; make a new service
                  rule: self.checkpointInterval == oldSelf.checkpointInterval
              faultTolerance:
                default: 1
                description: 'f: how many replicas may fail in any way.'
                maximum: 7.0
                minimum: 1.0
                type: integer
              http:
                default:
                  keyRetention: 1h
                  maxBodyBytes: 1048576
                description: What the gateways take in and pass on.
                properties:
                  cors:
                    default: {}
                    description: Which web pages may call.
                    properties:
                      allowOrigins:
                        description: Origins such as `https://example.org`, or `*`.
                        items:
                          maxLength: 300
                          type: string
                          x-kubernetes-validations:
                          - message: it is no web origin; write scheme and host without a slash at the end, such as `https://example.org`, or `*`
                            rule: self.matches('^([*]|https?://[a-z0-9]([-a-z0-9.]*[a-z0-9])?(:[0-9]{1,5})?)$')
                        maxItems: 64
                        type: array
                        x-kubernetes-list-type: atomic
                    type: object
                  dropRequestHeaders:
                    description: Request headers that do not reach the app. Every proof lists them.
                    items:
                      maxLength: 100
                      type: string
                      x-kubernetes-validations:
                      - message: it is not a header name in lower case; write one such as `x-tenant`
                        rule: self.matches('^[a-z0-9!#$%&*+.^_`|~-]+$')
                    maxItems: 16
                    type: array
                    x-kubernetes-list-type: set
                  dropResponseHeaders:
                    description: Response headers that are removed, because they differ between replicas.
                    items:
                      maxLength: 100
                      type: string
                      x-kubernetes-validations:
                      - message: it is not a header name in lower case; write one such as `x-tenant`
                        rule: self.matches('^[a-z0-9!#$%&*+.^_`|~-]+$')
                    maxItems: 64
                    type: array
                    x-kubernetes-list-type: set
                  hosts:
                    description: |-
                      The hosts by which clients reach the service, such as `https://shop.example`. The app sees
                      its client's host and scheme if they are listed, and otherwise the first entry. An entry
                      without a scheme or port matches any. If empty: loopback and the service's cluster names.
                    items:
                      maxLength: 300
                      type: string
                      x-kubernetes-validations:
                      - message: it is not a lower-case host with an optional scheme and port; write one such as `shop.example` or `https://shop.example:8443`, without a path or wildcard
                        rule: self.matches('^(https?://)?([a-z0-9]([-a-z0-9._]*[a-z0-9])?|\\[[0-9a-f:]+\\])(:[0-9]{1,5})?$') && !self.matches(':(0[0-9]*|6553[6-9]|655[4-9][0-9]|65[6-9][0-9]{2}|6[6-9][0-9]{3}|[7-9][0-9]{4})$')
                    maxItems: 64
                    type: array
                    x-kubernetes-list-type: atomic
                  keyRetention:
                    default: 1h
                    description: How long a client's `Idempotency-Key` is remembered, and how far ahead it may name its end.
                    maxLength: 32
                    type: string
                    x-kubernetes-validations:
                    - message: write a duration from 1m to 8784h in ms, s, m and h, such as 500ms, 30s or 24h
                      rule: self.matches('^[0-9]{1,9}(ms|s|m|h)( ?[0-9]{1,9}(ms|s|m|h)){0,3}$') && duration(self.replace(' ', '')) >= duration('1m') && duration(self.replace(' ', '')) <= duration('8784h')
                  maxBodyBytes:
                    default: 1048576
                    description: 'The longest request or response body, in bytes: it must fit into one message between replicas.'
                    maximum: 8388608.0
                    minimum: 1.0
                    type: integer
                  unorderedPaths:
                    description: Paths that go to the one replica they reach, unordered and without proof.
                    items:
                      maxLength: 1024
                      type: string
                      x-kubernetes-validations:
                      - message: it is not an absolute path without query, dot segments and spaces; start it with /, such as `/healthz`
                        rule: self.matches('^/[!-~]*$') && !self.matches('[?#]|(^|/)[.][.]?(/|$)')
                    maxItems: 64
                    type: array
                    x-kubernetes-list-type: set
                type: object
                x-kubernetes-validations:
                - message: 'http.dropRequestHeaders: every request''s proof names idempotency-key, content-digest, content-type, authorization and host; remove them from this list'
                  rule: '!has(self.dropRequestHeaders) || self.dropRequestHeaders.all(h, !(h in [''authorization'', ''idempotency-key'', ''content-digest'', ''content-type'', ''host'']))'
              networkPolicy:
                default:
                  enabled: true
                description: Who may talk to whom.
                properties:
                  enabled:
                    default: true
                    description: Whether one is made.
                    type: boolean
                type: object
              overrides:
                description: What single replicas have of their own.
                items:
                  description: 'An element of `spec.overrides`: replica `ordinal` runs something else, or elsewhere.'
                  properties:
                    args:
                      description: Its arguments.
                      items:
                        type: string
                      maxItems: 64
                      type: array
                    command:
                      description: Its entry point.
                      items:
                        type: string
                      maxItems: 64
                      type: array
                    env:
                      description: Its environment.
                      items:
                        description: A variable of the app's environment.
                        properties:
                          name:
                            description: Its name.
                            maxLength: 256
                            type: string
                            x-kubernetes-validations:
                            - message: a variable's name has letters, digits and _ and starts with no digit; rename it, such as to `LOG_LEVEL`
                              rule: self.matches('^[A-Za-z_][A-Za-z0-9_]*$')
                          value:
                            description: Its value.
                            type: string
                          valueFrom:
                            description: Where Kubernetes takes the value from instead.
                            properties:
                              configMapKeyRef:
                                properties:
                                  key:
                                    type: string
                                  name:
                                    type: string
                                  optional:
                                    type: boolean
                                required:
                                - key
                                - name
                                type: object
                              fieldRef:
                                properties:
                                  apiVersion:
                                    type: string
                                  fieldPath:
                                    type: string
                                required:
                                - fieldPath
                                type: object
                              fileKeyRef:
                                properties:
                                  key:
                                    type: string
                                  optional:
                                    type: boolean
                                  path:
                                    type: string
                                  volumeName:
                                    type: string
                                required:
                                - key
                                - path
                                - volumeName
                                type: object
                              resourceFieldRef:
                                properties:
                                  containerName:
                                    type: string
                                  divisor:
                                    x-kubernetes-int-or-string: true
                                  resource:
                                    type: string
                                required:
                                - resource
                                type: object
                              secretKeyRef:
                                properties:
                                  key:
                                    type: string
                                  name:
                                    type: string
                                  optional:
                                    type: boolean
                                required:
                                - key
                                - name
                                type: object
                            type: object
                        required:
                        - name
                        type: object
                        x-kubernetes-validations:
                        - message: 'env: a variable has either value or valueFrom; remove one of them'
                          rule: '!(has(self.value) && has(self.valueFrom))'
                      maxItems: 64
                      type: array
                      x-kubernetes-list-map-keys:
                      - name
                      x-kubernetes-list-type: map
                    image:
                      description: Its image.
                      maxLength: 1024
                      type: string
                      x-kubernetes-validations:
                      - message: it is not an image reference; write a reference such as `registry.example/wallet@sha256:…`
                        rule: self.matches('^[!-~]+$')
                    incarnation:
                      default: 1
                      description: Raised to give up a lost volume; it never falls.
                      maximum: 1000000.0
                      minimum: 1.0
                      type: integer
                    nodeSelector:
                      additionalProperties:
                        type: string
                      description: Which nodes may run it.
                      type: object
                    ordinal:
                      description: Which replica, from 0.
                      maximum: 21.0
                      minimum: 0.0
                      type: integer
                  required:
                  - ordinal
                  type: object
                maxItems: 22
                type: array
                x-kubernetes-list-map-keys:
                - ordinal
                x-kubernetes-list-type: map
              paused:
                default: false
                description: Stops changes to pods, not the service.
                type: boolean
              proofs:
                default:
                  domain: cluster.local
                  publicEntries: false
                  transport: Auto
                description: What the proofs say and how they travel.
                properties:
                  domain:
                    default: cluster.local
                    description: The end of the origin under which the replicas sign.
                    maxLength: 253
                    type: string
                    x-kubernetes-validations:
                    - message: it is not a lower-case DNS name; write a DNS name such as `cluster.local` or `bank.example`
                      rule: self.matches('^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?([.][a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?)*$')
                  publicEntries:
                    default: false
                    description: Whether the log's entries are public, not only its hashes.
                    type: boolean
                  transport:
                    default: Auto
                    description: In a header or behind a link.
                    enum:
                    - Auto
                    - Inline
                    - Link
                    type: string
                type: object
                x-kubernetes-validations:
                - message: proofs.domain is fixed when the service is made, for it is part of what every proof is signed for; make a new service
                  rule: self.domain == oldSelf.domain
              replicas:
                description: n; absent means 3f+1.
                maximum: 22.0
                minimum: 4.0
                type: integer
              rollout:
                default:
                  app: Switch
                  onFailure: Rollback
                  timeout: 10m
                description: How a new version of the app comes in.
                properties:
                  app:
                    default: Switch
                    description: All replicas at one agreed request, or one after the other.
                    enum:
                    - Switch
                    - Rolling
                    type: string
                  onFailure:
                    default: Rollback
                    description: What happens when it fails.
                    enum:
                    - Rollback
                    - Pause
                    type: string
                  timeout:
                    default: 10m
                    description: How long it may take.
                    maxLength: 32
                    type: string
                    x-kubernetes-validations:
                    - message: write a duration from 1s to 8784h in ms, s, m and h, such as 500ms, 30s or 24h
                      rule: self.matches('^[0-9]{1,9}(ms|s|m|h)( ?[0-9]{1,9}(ms|s|m|h)){0,3}$') && duration(self.replace(' ', '')) >= duration('1s') && duration(self.replace(' ', '')) <= duration('8784h')
                type: object
              service:
                default:
                  port: 80
                  type: ClusterIP
                description: How clients reach the gateways.
                properties:
                  annotations:
                    additionalProperties:
                      type: string
                    description: Its annotations.
                    type: object
                  port:
                    default: 80
                    description: Its port.
                    maximum: 65535.0
                    minimum: 1.0
                    type: integer
                  type:
                    default: ClusterIP
                    description: The Kubernetes Service's type.
                    enum:
                    - ClusterIP
                    - NodePort
                    - LoadBalancer
                    type: string
                type: object
              sidecar:
                default:
                  logFormat: json
                  logLevel: info
                  resources:
                    requests:
                      cpu: 50m
                      memory: 64Mi
                description: The sidecar's container.
                properties:
                  image:
                    description: Its image; absent means the one that the operator was released with.
                    maxLength: 1024
                    type: string
                    x-kubernetes-validations:
                    - message: it is not an image reference; write a reference such as `registry.example/wallet@sha256:…`
                      rule: self.matches('^[!-~]+$')
                  logFormat:
                    default: json
                    description: How it writes its log.
                    enum:
                    - json
                    - text
                    type: string
                  logLevel:
                    default: info
                    description: How much it writes.
                    enum:
                    - error
                    - warn
                    - info
                    - debug
                    - trace
                    type: string
                  resources:
                    default:
                      requests:
                        cpu: 50m
                        memory: 64Mi
                    description: Kubernetes resource requests and limits.
                    properties:
                      claims:
                        items:
                          properties:
                            name:
                              type: string
                            request:
                              type: string
                          required:
                          - name
                          type: object
                        type: array
                      limits:
                        additionalProperties:
                          x-kubernetes-int-or-string: true
                        type: object
                      requests:
                        additionalProperties:
                          x-kubernetes-int-or-string: true
                        type: object
                    type: object
                type: object
              storage:
                default:
                  app:
                    accessMode: ReadWriteOnce
                    size: 1Gi
                  ledger:
                    accessMode: ReadWriteOnce
                    keepBodies: 24h
                    size: 32Gi
                  retention: Retain
                description: Volumes.
                properties:
                  app:
                    default:
                      accessMode: ReadWriteOnce
                      size: 1Gi
                    description: Each app's volume; for `Durable` state only.
                    properties:
                      accessMode:
                        default: ReadWriteOnce
                        description: The access mode.
                        enum:
                        - ReadWriteOnce
                        - ReadWriteOncePod
                        - ReadWriteMany
                        type: string
                      size:
                        default: 1Gi
                        description: Its size; volumes may grow, and never shrink.
                        maxLength: 32
                        type: string
                        x-kubernetes-validations:
                        - message: 'storage: write a whole number and a unit, such as 1Gi or 500Mi, of 64Mi at least'
                          rule: isQuantity(self) && quantity(self).compareTo(quantity('64Mi')) >= 0 && self.matches('^[0-9]+(k|M|G|T|Ki|Mi|Gi|Ti)?$')
                      storageClassName:
                        description: The storage class; absent means the cluster's default.
                        maxLength: 253
                        type: string
                    type: object
                    x-kubernetes-validations:
                    - message: 'storage: storageClassName and accessMode are fixed when the volumes are made; put them back, or make a new service'
                      rule: self.accessMode == oldSelf.accessMode && has(self.storageClassName) == has(oldSelf.storageClassName) && (!has(self.storageClassName) || self.storageClassName == oldSelf.storageClassName)
                  ledger:
                    default:
                      accessMode: ReadWriteOnce
                      keepBodies: 24h
                      size: 32Gi
                    description: Each sidecar's volume.
                    properties:
                      accessMode:
                        default: ReadWriteOnce
                        description: The access mode.
                        enum:
                        - ReadWriteOnce
                        - ReadWriteOncePod
                        - ReadWriteMany
                        type: string
                      keepBodies:
                        default: 24h
                        description: How long request and response bodies are kept.
                        maxLength: 32
                        type: string
                        x-kubernetes-validations:
                        - message: write a duration from 0s to 8784h in ms, s, m and h, such as 500ms, 30s or 24h
                          rule: self.matches('^[0-9]{1,9}(ms|s|m|h)( ?[0-9]{1,9}(ms|s|m|h)){0,3}$') && duration(self.replace(' ', '')) >= duration('0s') && duration(self.replace(' ', '')) <= duration('8784h')
                      size:
                        default: 32Gi
                        description: Its size; volumes may grow, and never shrink.
                        maxLength: 32
                        type: string
                        x-kubernetes-validations:
                        - message: 'storage: write a whole number and a unit, such as 1Gi or 500Mi, of 64Mi at least'
                          rule: isQuantity(self) && quantity(self).compareTo(quantity('64Mi')) >= 0 && self.matches('^[0-9]+(k|M|G|T|Ki|Mi|Gi|Ti)?$')
                      storageClassName:
                        description: The storage class; absent means the cluster's default.
                        maxLength: 253
                        type: string
                    type: object
                    x-kubernetes-validations:
                    - message: 'storage: storageClassName and accessMode are fixed when the volumes are made; put them back, or make a new service'
                      rule: self.accessMode == oldSelf.accessMode && has(self.storageClassName) == has(oldSelf.storageClassName) && (!has(self.storageClassName) || self.storageClassName == oldSelf.storageClassName)
                  retention:
                    default: Retain
                    description: What becomes of the volumes when the resource is deleted.
                    enum:
                    - Retain
                    - Delete
                    type: string
                type: object
              template:
                default:
                  terminationGracePeriodSeconds: 60
                description: What the pods have besides their containers.
                properties:
                  affinity:
                    description: Kubernetes affinity.
                    properties:
                      nodeAffinity:
                        properties:
                          preferredDuringSchedulingIgnoredDuringExecution:
                            items:
                              properties:
                                preference:
                                  properties:
                                    matchExpressions:
                                      items:
                                        properties:
                                          key:
                                            type: string
                                          operator:
                                            type: string
                                          values:
                                            items:
                                              type: string
                                            type: array
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                    matchFields:
                                      items:
                                        properties:
                                          key:
                                            type: string
                                          operator:
                                            type: string
                                          values:
                                            items:
                                              type: string
                                            type: array
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                  type: object
                                weight:
                                  format: int32
                                  type: integer
                              required:
                              - preference
                              - weight
                              type: object
                            type: array
                          requiredDuringSchedulingIgnoredDuringExecution:
                            properties:
                              nodeSelectorTerms:
                                items:
                                  properties:
                                    matchExpressions:
                                      items:
                                        properties:
                                          key:
                                            type: string
                                          operator:
                                            type: string
                                          values:
                                            items:
                                              type: string
                                            type: array
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                    matchFields:
                                      items:
                                        properties:
                                          key:
                                            type: string
                                          operator:
                                            type: string
                                          values:
                                            items:
                                              type: string
                                            type: array
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                  type: object
                                type: array
                            required:
                            - nodeSelectorTerms
                            type: object
                        type: object
                      podAffinity:
                        properties:
                          preferredDuringSchedulingIgnoredDuringExecution:
                            items:
                              properties:
                                podAffinityTerm:
                                  properties:
                                    labelSelector:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                        matchLabels:
                                          additionalProperties:
                                            type: string
                                          type: object
                                      type: object
                                    matchLabelKeys:
                                      items:
                                        type: string
                                      type: array
                                    mismatchLabelKeys:
                                      items:
                                        type: string
                                      type: array
                                    namespaceSelector:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                        matchLabels:
                                          additionalProperties:
                                            type: string
                                          type: object
                                      type: object
                                    namespaces:
                                      items:
                                        type: string
                                      type: array
                                    topologyKey:
                                      type: string
                                  required:
                                  - topologyKey
                                  type: object
                                weight:
                                  format: int32
                                  type: integer
                              required:
                              - podAffinityTerm
                              - weight
                              type: object
                            type: array
                          requiredDuringSchedulingIgnoredDuringExecution:
                            items:
                              properties:
                                labelSelector:
                                  properties:
                                    matchExpressions:
                                      items:
                                        properties:
                                          key:
                                            type: string
                                          operator:
                                            type: string
                                          values:
                                            items:
                                              type: string
                                            type: array
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                    matchLabels:
                                      additionalProperties:
                                        type: string
                                      type: object
                                  type: object
                                matchLabelKeys:
                                  items:
                                    type: string
                                  type: array
                                mismatchLabelKeys:
                                  items:
                                    type: string
                                  type: array
                                namespaceSelector:
                                  properties:
                                    matchExpressions:
                                      items:
                                        properties:
                                          key:
                                            type: string
                                          operator:
                                            type: string
                                          values:
                                            items:
                                              type: string
                                            type: array
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                    matchLabels:
                                      additionalProperties:
                                        type: string
                                      type: object
                                  type: object
                                namespaces:
                                  items:
                                    type: string
                                  type: array
                                topologyKey:
                                  type: string
                              required:
                              - topologyKey
                              type: object
                            type: array
                        type: object
                      podAntiAffinity:
                        properties:
                          preferredDuringSchedulingIgnoredDuringExecution:
                            items:
                              properties:
                                podAffinityTerm:
                                  properties:
                                    labelSelector:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                        matchLabels:
                                          additionalProperties:
                                            type: string
                                          type: object
                                      type: object
                                    matchLabelKeys:
                                      items:
                                        type: string
                                      type: array
                                    mismatchLabelKeys:
                                      items:
                                        type: string
                                      type: array
                                    namespaceSelector:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                        matchLabels:
                                          additionalProperties:
                                            type: string
                                          type: object
                                      type: object
                                    namespaces:
                                      items:
                                        type: string
                                      type: array
                                    topologyKey:
                                      type: string
                                  required:
                                  - topologyKey
                                  type: object
                                weight:
                                  format: int32
                                  type: integer
                              required:
                              - podAffinityTerm
                              - weight
                              type: object
                            type: array
                          requiredDuringSchedulingIgnoredDuringExecution:
                            items:
                              properties:
                                labelSelector:
                                  properties:
                                    matchExpressions:
                                      items:
                                        properties:
                                          key:
                                            type: string
                                          operator:
                                            type: string
                                          values:
                                            items:
                                              type: string
                                            type: array
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                    matchLabels:
                                      additionalProperties:
                                        type: string
                                      type: object
                                  type: object
                                matchLabelKeys:
                                  items:
                                    type: string
                                  type: array
                                mismatchLabelKeys:
                                  items:
                                    type: string
                                  type: array
                                namespaceSelector:
                                  properties:
                                    matchExpressions:
                                      items:
                                        properties:
                                          key:
                                            type: string
                                          operator:
                                            type: string
                                          values:
                                            items:
                                              type: string
                                            type: array
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                    matchLabels:
                                      additionalProperties:
                                        type: string
                                      type: object
                                  type: object
                                namespaces:
                                  items:
                                    type: string
                                  type: array
                                topologyKey:
                                  type: string
                              required:
                              - topologyKey
                              type: object
                            type: array
                        type: object
                    type: object
                  annotations:
                    additionalProperties:
                      type: string
                    description: Annotations of the pods.
                    type: object
                  imagePullSecrets:
                    description: Secrets for pulling images, as Kubernetes writes them.
                    items:
                      properties:
                        name:
                          type: string
                      required:
                      - name
                      type: object
                    type: array
                  labels:
                    additionalProperties:
                      type: string
                    description: Labels of the pods.
                    type: object
                  nodeSelector:
                    additionalProperties:
                      type: string
                    description: Which nodes may run them.
                    type: object
                  priorityClassName:
                    description: Their priority class.
                    type: string
                  runtimeClassName:
                    description: Their runtime class.
                    type: string
                  serviceAccountName:
                    description: Their service account.
                    type: string
                  terminationGracePeriodSeconds:
                    default: 60
                    description: 'How long a stop may take, in seconds: it drains requests first and then closes the ledger.'
                    maximum: 3600.0
                    minimum: 10.0
                    type: integer
                  tolerations:
                    description: Kubernetes tolerations.
                    items:
                      properties:
                        effect:
                          type: string
                        key:
                          type: string
                        operator:
                          type: string
                        tolerationSeconds:
                          format: int64
                          type: integer
                        value:
                          type: string
                      type: object
                    type: array
                  topologySpreadConstraints:
                    description: Kubernetes topology spread constraints.
                    items:
                      properties:
                        labelSelector:
                          properties:
                            matchExpressions:
                              items:
                                properties:
                                  key:
                                    type: string
                                  operator:
                                    type: string
                                  values:
                                    items:
                                      type: string
                                    type: array
                                required:
                                - key
                                - operator
                                type: object
                              type: array
                            matchLabels:
                              additionalProperties:
                                type: string
                              type: object
                          type: object
                        matchLabelKeys:
                          items:
                            type: string
                          type: array
                        maxSkew:
                          format: int32
                          type: integer
                        minDomains:
                          format: int32
                          type: integer
                        nodeAffinityPolicy:
                          type: string
                        nodeTaintsPolicy:
                          type: string
                        topologyKey:
                          type: string
                        whenUnsatisfiable:
                          type: string
                      required:
                      - maxSkew
                      - topologyKey
                      - whenUnsatisfiable
                      type: object
                    type: array
                type: object
            required:
            - app
            type: object
            x-kubernetes-validations:
            - message: faultTolerance is fixed when the service is made, for every replica has signed it; make a new service
              rule: self.faultTolerance == oldSelf.faultTolerance
            - message: replicas is fixed when the service is made, for every replica has signed it; make a new service
              rule: has(self.replicas) == has(oldSelf.replicas) && (!has(self.replicas) || self.replicas == oldSelf.replicas)
            - message: 'replicas: to outvote f = faultTolerance faulty ones, 3f+1 replicas are needed; raise replicas, leave it out, or lower faultTolerance'
              rule: '!has(self.replicas) || self.replicas >= 3 * self.faultTolerance + 1'
            - message: 'consensus.replyQuorum: a reply needs 2f+1 signers, or a lie could be signed, and at most n-f, or f silent replicas could stop every reply; choose from that range, or leave it out'
              rule: '!has(self.consensus) || !has(self.consensus.replyQuorum) || (self.consensus.replyQuorum >= 2 * self.faultTolerance + 1 && self.consensus.replyQuorum <= (has(self.replicas) ? self.replicas : 3 * self.faultTolerance + 1) - self.faultTolerance)'
            - message: 'overrides: replicas are numbered from 0 to n-1; name one of those as ordinal'
              rule: '!has(self.overrides) || self.overrides.all(o, o.ordinal < (has(self.replicas) ? self.replicas : 3 * self.faultTolerance + 1))'
            - message: 'overrides: an incarnation never falls, for the volumes before it were given up; put the number back, or raise it'
              rule: '!has(oldSelf.overrides) || oldSelf.overrides.all(o, o.incarnation <= 1 || (has(self.overrides) && self.overrides.exists(m, m.ordinal == o.ordinal && m.incarnation >= o.incarnation)))'
          status:
            description: What is.
            properties:
              app:
                default:
                  desiredRevision: ''
                  revision: ''
                description: The app's version.
                properties:
                  desiredRevision:
                    default: ''
                    description: The version that the spec asks for.
                    type: string
                  revision:
                    default: ''
                    description: The version that all replicas run, as a short digest; empty while they differ.
                    type: string
                  switchSequence:
                    description: The sequence of the last agreed switch.
                    minimum: 0.0
                    type: integer
                type: object
              behavior:
                description: The behavior version of the service, as f+1 members report it.
                minimum: 0.0
                type: integer
              conditions:
                description: |-
                  Standard conditions: Ready, `QuorumAvailable`, Progressing, Degraded, `KeysPinned`,
                  `RepliesAgree`, `FaultsIndependent`; and Stalled, while the API server refuses something.
                items:
                  description: Condition contains details for one aspect of the current state of this API Resource.
                  properties:
                    lastTransitionTime:
                      description: lastTransitionTime is the last time the condition transitioned from one status to another. This should be when the underlying condition changed.  If that is not known, then using the time when the API field changed is acceptable.
                      format: date-time
                      type: string
                    message:
                      description: message is a human readable message indicating details about the transition. This may be an empty string.
                      type: string
                    observedGeneration:
                      description: observedGeneration represents the .metadata.generation that the condition was set based upon. For instance, if .metadata.generation is currently 12, but the .status.conditions[x].observedGeneration is 9, the condition is out of date with respect to the current state of the instance.
                      format: int64
                      type: integer
                    reason:
                      description: reason contains a programmatic identifier indicating the reason for the condition's last transition. Producers of specific condition types may define expected values and meanings for this field, and whether the values are considered a guaranteed API. The value should be a CamelCase string. This field may not be empty.
                      type: string
                    status:
                      description: status of the condition, one of True, False, Unknown.
                      type: string
                    type:
                      description: type of condition in CamelCase or in foo.example.com/CamelCase.
                      type: string
                  required:
                  - lastTransitionTime
                  - message
                  - reason
                  - status
                  - type
                  type: object
                maxItems: 32
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              faultTolerance:
                default: 0
                description: f.
                minimum: 0.0
                type: integer
              faultsLeft:
                default: 0
                description: How many more replicas may fail before the service stops.
                minimum: 0.0
                type: integer
              members:
                description: The replicas, by ordinal.
                items:
                  description: One replica.
                  properties:
                    appRevision:
                      description: The app version that it runs, as a short digest.
                      type: string
                    incarnation:
                      default: 0
                      description: How often its volume was given up, counted from 1.
                      minimum: 0.0
                      type: integer
                    message:
                      default: ''
                      description: Why, and what to do.
                      type: string
                    node:
                      description: The pod's node.
                      type: string
                    ordinal:
                      default: 0
                      description: Which one, from 0.
                      minimum: 0.0
                      type: integer
                    pod:
                      description: Its pod.
                      type: string
                    publicKey:
                      description: Its pinned public vote key, in base64.
                      maxLength: 64
                      type: string
                    state:
                      default: Pending
                      description: How it is.
                      enum:
                      - Pending
                      - Enrolled
                      - Active
                      - CatchingUp
                      - Rebuilding
                      - Diverged
                      - Convicted
                      - Down
                      type: string
                  type: object
                maxItems: 22
                type: array
                x-kubernetes-list-map-keys:
                - ordinal
                x-kubernetes-list-type: map
              membership:
                description: Whose keys count.
                properties:
                  digest:
                    default: ''
                    description: SHA-256 of this membership's text, in hexadecimal.
                    type: string
                  epoch:
                    default: 0
                    description: Which membership, from 0.
                    minimum: 0.0
                    type: integer
                  genesis:
                    default: ''
                    description: SHA-256 of the first membership's text, in hexadecimal.
                    type: string
                type: object
              observedGeneration:
                description: The generation of the spec that this status speaks of.
                format: int64
                type: integer
              phase:
                description: A printed summary of the conditions.
                enum:
                - Enrolling
                - Ready
                - Updating
                - Degraded
                - Unavailable
                - Paused
                type: string
              primary:
                description: The primary of that view.
                minimum: 0.0
                type: integer
              quorum:
                default: 0
                description: 'q: how many replicas order a request.'
                minimum: 0.0
                type: integer
              readyReplicas:
                default: 0
                description: Replicas to which clients are sent.
                minimum: 0.0
                type: integer
              replacing:
                description: The one replica whose pod is being replaced.
                properties:
                  ordinal:
                    default: 0
                    description: Which replica.
                    minimum: 0.0
                    type: integer
                  pods:
                    description: The UIDs of the pods that had to go for it.
                    items:
                      type: string
                    type: array
                  revision:
                    default: ''
                    description: The template revision that it is to run.
                    type: string
                  started:
                    default: 0
                    description: Seconds since 1970 at which it began.
                    format: int64
                    type: integer
                  wasDown:
                    default: false
                    description: 'Whether the replica was down before: then a failure says nothing about the revision.'
                    type: boolean
                type: object
              replicas:
                default: 0
                description: n.
                minimum: 0.0
                type: integer
              replyQuorum:
                default: 0
                description: 'k: how many replicas sign an answer.'
                minimum: 0.0
                type: integer
              sidecarImage:
                default: ''
                description: The sidecar's image.
                type: string
              view:
                description: The view, as f+1 members report it.
                minimum: 0.0
                type: integer
            type: object
        required:
        - spec
        title: ByzantineService
        type: object
        x-kubernetes-validations:
        - message: metadata.name has 1 to 40 of a-z, 0-9 and -, starts with a letter, ends with a letter or digit, and does not end in - and digits, for its replicas are called so
          rule: self.metadata.name.matches('^[a-z]([-a-z0-9]{0,38}[a-z0-9])?$') && !self.metadata.name.matches('-[0-9]+$')
        - message: 'status.members: a pinned public key neither vanishes nor changes within an epoch'
          rule: '!has(oldSelf.status) || !has(oldSelf.status.members) || (has(self.status) && has(self.status.membership) && has(oldSelf.status.membership) && self.status.membership.epoch > oldSelf.status.membership.epoch) || oldSelf.status.members.all(o, !has(o.publicKey) || (has(self.status) && has(self.status.members) && self.status.members.exists(m, m.ordinal == o.ordinal && has(m.publicKey) && (m.publicKey == o.publicKey || m.incarnation > o.incarnation))))'
    served: true
    storage: true
    subresources:
      status: {}
