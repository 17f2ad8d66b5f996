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
    - jsonPath: .status.change
      name: Change
      type: string
    - jsonPath: .status.checkedAt
      name: Checked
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
        description: A replicated HTTP service whose responses are certified by a quorum of replicas.
        properties:
          spec:
            description: Desired state of the service.
            properties:
              app:
                default:
                  concurrentReads: false
                  port: 8080
                  state:
                    type: Memory
                  timeout: 30s
                description: The application to replicate. Its fields take precedence over those of a pod template.
                properties:
                  agreedTiming:
                    description: |-
                      Whether to hide each replica's speed from the app: a request waits until the app is idle, and
                      durations that the app measures are equal on all replicas. Adds at least 5 ms to each request.
                      Requires `Provided` determinism. A change is applied by a switch. Defaults to false.
                    type: boolean
                  args:
                    description: Arguments to the entrypoint.
                    items:
                      type: string
                    maxItems: 64
                    type: array
                  command:
                    description: Entrypoint. Defaults to that of the image. Required with `launcher` or `Directory` state.
                    items:
                      type: string
                    maxItems: 64
                    type: array
                  concurrentReads:
                    default: false
                    description: |-
                      Whether up to 16 GET and HEAD requests may run at once. They must not change state or affect
                      each other. Rejected with `Provided` determinism, which is the default for `Memory` and
                      `Directory` state, and has no effect with `Durable` state.
                    type: boolean
                  connections:
                    description: |-
                      How calls are spread over connections to the app. With `PerCall`, the default, each has its own.
                      `Reuse` lets the calls of a batch share one, which is faster under load. It declares that the
                      app's server enforces the framing of its responses: otherwise surplus bytes can be taken for
                      the next response. A change is applied by a switch.
                    enum:
                    - PerCall
                    - Reuse
                    type: string
                  determinism:
                    description: |-
                      Source of the app's wall clock and random numbers. `Provided`: a preloaded library gives all
                      replicas the same values, and requests run one at a time. `Own`: the app uses the
                      `Byzantine-Time` and `Byzantine-Seed` request headers, or needs neither. Defaults to `Provided`
                      for `Memory` and `Directory` state and to `Own` otherwise.
                    enum:
                    - Provided
                    - Own
                    type: string
                  env:
                    description: Environment variables. `PORT` and `BYZANTINE_REPLICA` are set unless listed here.
                    items:
                      description: A variable of the app's environment.
                      properties:
                        name:
                          description: Name of the variable.
                          maxLength: 256
                          type: string
                          x-kubernetes-validations:
                          - message: a variable name must consist of letters, digits and _, and must not start with a digit; use a name such as `LOG_LEVEL`
                            rule: self.matches('^[A-Za-z_][A-Za-z0-9_]*$')
                        value:
                          description: Value of the variable.
                          type: string
                        valueFrom:
                          description: Source of the value. Cannot be combined with `value`.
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
                      - message: 'env: a variable cannot have both value and valueFrom; remove one of them'
                        rule: '!(has(self.value) && has(self.valueFrom))'
                    maxItems: 64
                    type: array
                    x-kubernetes-list-map-keys:
                    - name
                    x-kubernetes-list-type: map
                  envFrom:
                    description: |-
                      Config maps and secrets whose keys all become variables, unless `env` has them. The content of a
                      config map is part of the app's version. `byz run` ignores this field.
                    items:
                      description: Variables that Kubernetes takes from a `ConfigMap` or a Secret.
                      properties:
                        configMapRef:
                          description: The config map. Set either this or `secretRef`.
                          properties:
                            name:
                              description: Its name.
                              maxLength: 253
                              type: string
                              x-kubernetes-validations:
                              - message: an object's name must have 1 to 253 characters from a-z, 0-9, - and ., and start and end with a letter or digit; use the metadata.name of the Secret or ConfigMap, such as `payments`
                                rule: self.matches('^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$')
                            optional:
                              description: Whether the app starts without it. Defaults to false.
                              type: boolean
                          required:
                          - name
                          type: object
                        prefix:
                          description: Text that is put before each variable's name.
                          maxLength: 253
                          type: string
                        secretRef:
                          description: The secret. Set either this or `configMapRef`.
                          properties:
                            name:
                              description: Its name.
                              maxLength: 253
                              type: string
                              x-kubernetes-validations:
                              - message: an object's name must have 1 to 253 characters from a-z, 0-9, - and ., and start and end with a letter or digit; use the metadata.name of the Secret or ConfigMap, such as `payments`
                                rule: self.matches('^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$')
                            optional:
                              description: Whether the app starts without it. Defaults to false.
                              type: boolean
                          required:
                          - name
                          type: object
                      type: object
                      x-kubernetes-validations:
                      - message: 'app.envFrom: each item needs one source; set either configMapRef or secretRef'
                        rule: has(self.configMapRef) != has(self.secretRef)
                    maxItems: 64
                    type: array
                  files:
                    description: |-
                      Files to mount read-only, each from a config map or a secret. The content of a config map
                      is part of the app's version.
                    items:
                      description: Files that Kubernetes mounts from a `ConfigMap` or a Secret.
                      properties:
                        configMap:
                          description: Name of the config map. Set either this or `secret`.
                          maxLength: 253
                          type: string
                        mountPath:
                          description: Directory in which the files appear.
                          maxLength: 1024
                          type: string
                          x-kubernetes-validations:
                          - message: the path must be absolute and have no query, dot segments or spaces; write a path such as `/healthz`
                            rule: self.matches('^/[!-~]*$') && !self.matches('[?#]|(^|/)[.][.]?(/|$)')
                        secret:
                          description: Name of the secret. Set either this or `configMap`.
                          maxLength: 253
                          type: string
                      required:
                      - mountPath
                      type: object
                      x-kubernetes-validations:
                      - message: 'app.files: exactly one of configMap and secret is required; set one of them'
                        rule: has(self.configMap) != has(self.secret)
                    maxItems: 64
                    type: array
                  healthPath:
                    description: |-
                      Path that returns a 2xx status once the app has started. Health checks bypass consensus and
                      must not change state. If unset, an app with `Provided` determinism only has to accept
                      connections (from behavior version 2), and any other must respond to `GET /` with a status
                      below 500.
                    maxLength: 1024
                    type: string
                    x-kubernetes-validations:
                    - message: the path must be absolute and have no query, dot segments or spaces; write a path such as `/healthz`
                      rule: self.matches('^/[!-~]*$') && !self.matches('[?#]|(^|/)[.][.]?(/|$)')
                  image:
                    description: |-
                      Container image. Pin it by digest so that all replicas run the same one. Required
                      without `spec.template.spec` or `spec.workloadRef`.
                    maxLength: 1024
                    type: string
                    x-kubernetes-validations:
                    - message: it is not an image reference; write a reference such as `registry.example/wallet@sha256:…`
                      rule: self.matches('^[!-~]+$')
                  launcher:
                    description: |-
                      Whether the launcher starts `command`, which extends `Provided` determinism to Go programs
                      and statically linked programs. Apps with `Directory` state always use the launcher.
                    type: boolean
                  local:
                    description: How `byz run` starts the app without a container. The operator ignores this section.
                    properties:
                      command:
                        description: |-
                          Program and arguments that `byz run` starts in place of the image. `{port}`, `{replica}` and
                          `{data}` are replaced by the app's port, the replica's number and a private directory.
                        items:
                          type: string
                        type: array
                      ownPids:
                        description: |-
                          Whether each replica's app sees its real process ID. By default, all of them see the same
                          ID, in a PID namespace. `byz run` remembers `true` until it is given `false`.
                        type: boolean
                      ownPorts:
                        description: |-
                          Whether each replica's app sees its real port. By default, all of them see the same port.
                          `byz run` remembers `true` until it is given `false`.
                        type: boolean
                      sharedHome:
                        description: |-
                          Whether the apps of all replicas write to the user's home directory. By default, each has a
                          private view of it. `byz run` remembers `true` until it is given `false`.
                        type: boolean
                      sharedPaths:
                        description: |-
                          Files and directories of this machine that the apps of all replicas may write to, absolute or
                          relative to the project. Every replica repeats each write there, and so does each replay. From
                          behavior version 9, the project's repository and all other files outside the project are
                          read-only. `byz run` remembers the list until it is given another, or `--no-shared-paths`.
                        items:
                          maxLength: 1024
                          type: string
                          x-kubernetes-validations:
                          - message: it is not the path of a file or directory; write a path such as `/var/log/shop`
                            rule: self.matches('^[^\\x00-\\x1f]+$')
                        maxItems: 64
                        type: array
                        x-kubernetes-list-type: atomic
                    type: object
                  port:
                    default: 8080
                    description: Port that the app listens on. The sidecar uses 15080, 15081 and 15082.
                    maximum: 65535.0
                    minimum: 1.0
                    type: integer
                    x-kubernetes-validations:
                    - message: 'app.port: the sidecar listens on 15080, 15081 and 15082 in the same pod; use another port, such as 8080'
                      rule: '!(self in [15080, 15081, 15082])'
                  readOnlyPaths:
                    description: |-
                      Paths under which GET and HEAD requests change no state; each covers the paths below it.
                      Clients may ask for these to be answered without ordering, and the app then receives
                      `Byzantine-Ordinal: 0` and must store nothing. Requires `Own` determinism. With `readers`,
                      they instead select the requests that run on readers, which are always ordered: the default
                      is `/`, an entry such as `!/logout` excludes a path, either determinism is allowed, and a
                      change is applied by a switch.
                    items:
                      maxLength: 1024
                      type: string
                      x-kubernetes-validations:
                      - message: a read-only path is one literal, absolute path, without wildcards, parameters, commas, a query or dot segments; give each path separately, such as `/accounts`, which also covers everything below it
                        rule: self.matches('^!?/[!-~]*$') && !self.matches('[?#*,;{}<>|^\\[\\]\\\\]|/:|//|[$]$|[.][.]|/[.](/|$)|%(2[5EeFf]|5[Cc])')
                    maxItems: 64
                    type: array
                    x-kubernetes-list-type: set
                  readers:
                    description: |-
                      Number of extra processes of the app on each replica that serve GET and HEAD requests in
                      parallel and see its files read-only. They must keep no state in memory: a cached response
                      can be certified although it is stale. Requires `state.crashSafe`. A change from
                      or to 0, the default, is applied by a switch.
                    maximum: 16.0
                    minimum: 0.0
                    type: integer
                  resources:
                    description: Compute resources of the app container.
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
                  secretGeneration:
                    description: |-
                      Increase to replace the secret from which the app's random numbers are derived. The change
                      is applied by a switch. Defaults to 0.
                    maximum: 1000000.0
                    minimum: 0.0
                    type: integer
                  securityContext:
                    default: {}
                    description: Security settings of the app container.
                    properties:
                      readOnlyRootFilesystem:
                        description: |-
                          Whether the root filesystem is read-only. Defaults to true. `/tmp` and the app's volume are
                          always writable, and `app.writablePaths` names further directories.
                        type: boolean
                      runAsGroup:
                        description: Group ID of the app. Defaults to 65532.
                        maximum: 2147483647.0
                        minimum: 0.0
                        type: integer
                      runAsUser:
                        description: |-
                          User ID of the app. Defaults to 65532. 0 (root) needs a namespace that allows the `baseline`
                          Pod Security Standard. With `Directory` state the sidecar runs as the same user, and the
                          value cannot change.
                        maximum: 2147483647.0
                        minimum: 0.0
                        type: integer
                    type: object
                  state:
                    default:
                      type: Memory
                    description: Where the app keeps its state, and how that is restored after a restart.
                    properties:
                      appliedPath:
                        description: |-
                          Path that returns `{"ordinal": N}`, the last request whose effect is stored. Required for
                          `Durable` state and not allowed otherwise.
                        maxLength: 1024
                        type: string
                        x-kubernetes-validations:
                        - message: the path must be absolute and have no query, dot segments or spaces; write a path such as `/healthz`
                          rule: self.matches('^/[!-~]*$') && !self.matches('[?#]|(^|/)[.][.]?(/|$)')
                      crashSafe:
                        description: |-
                          Declares that the app's files hold every acknowledged write at every moment, so that a
                          snapshot is trusted however the app stopped. `byz doctor` tests this. Only for `Directory`
                          state. Defaults to false.
                        type: boolean
                      exactSnapshots:
                        description: |-
                          Declares that a `Memory` app with `Provided` determinism keeps no random numbers and no
                          seeded generator between requests, other than in its snapshots. Without it, the requests
                          before a snapshot are not pruned. Requires `snapshotPath`.
                        type: boolean
                      exclude:
                        description: |-
                          Patterns of disposable files, such as `*.pid` or `cache/**`. They are left out of snapshots
                          and deleted at every start of the app. Only for `Directory` state.
                        items:
                          maxLength: 256
                          type: string
                          x-kubernetes-validations:
                          - message: a file pattern must name a path inside the state directory, close each `[`, and use `**` only as a whole segment; write a pattern such as `*.pid` or `cache/**`
                            rule: self.matches('^([^\\[\\x00-\\x1f]|\\[[^/\\]]+\\])+$') && !self.matches('^!?[.]?/?$|//|(^!?|/)[.][.](/|$)|/[.](/|$)|([^/!]|.!)[*][*]|[*][*][^/]|\\[!\\]')
                        maxItems: 64
                        type: array
                        x-kubernetes-list-type: atomic
                      logs:
                        description: |-
                          Patterns of log files, such as `*.log`, or `database:/PATH` for a database of logs. These
                          files are kept, but are in no snapshot and are not compared between replicas. Only for
                          `Directory` state.
                        items:
                          maxLength: 256
                          type: string
                          x-kubernetes-validations:
                          - message: a file pattern must name a path inside the state directory, close each `[`, and use `**` only as a whole segment; write a pattern such as `*.pid` or `cache/**`
                            rule: self.matches('^([^\\[\\x00-\\x1f]|\\[[^/\\]]+\\])+$') && !self.matches('^!?[.]?/?$|//|(^!?|/)[.][.](/|$)|/[.](/|$)|([^/!]|.!)[*][*]|[*][*][^/]|\\[!\\]')
                        maxItems: 64
                        type: array
                        x-kubernetes-list-type: atomic
                      mountPath:
                        description: Where the app's volume is mounted. Required for `Durable` state and not allowed otherwise.
                        maxLength: 1024
                        type: string
                        x-kubernetes-validations:
                        - message: the path must be absolute and have no query, dot segments or spaces; write a path such as `/healthz`
                          rule: self.matches('^/[!-~]*$') && !self.matches('[?#]|(^|/)[.][.]?(/|$)')
                      path:
                        description: |-
                          Directory in the container in which the app keeps its state. It starts empty. Required for
                          `Directory` state on Kubernetes and not allowed for other types. `byz run` ignores it.
                        maxLength: 1024
                        type: string
                        x-kubernetes-validations:
                        - message: the directory must be an absolute path without dot segments, spaces or a trailing slash, outside /byzantine, /dev, /proc, /sys and /tmp; write a path such as `/data`
                          rule: self.matches('^(/[!-.0-~]+)+$') && !self.matches('/[.][.]?(/|$)|^/(byzantine|dev|proc|sys|tmp)(/|$)')
                      quietTime:
                        description: |-
                          How long the service must be without requests before a restart point that waits for an idle
                          moment is placed. Only for `Directory` state. Defaults to `30s`.
                        maxLength: 32
                        type: string
                        x-kubernetes-validations:
                        - message: write a duration from 10ms to 1h, in whole ms, s, m or h
                          rule: self.matches('^[0-9]{1,9}(ms|s|m|h)( ?[0-9]{1,9}(ms|s|m|h)){0,3}$') && duration(self.replace(' ', '')) >= duration('10ms') && duration(self.replace(' ', '')) <= duration('1h')
                      replay:
                        description: |-
                          What happens when a replayed write does not reproduce the certified response. `Strict`: the
                          replica stays unready and names the request. `Report`: it reports the difference and continues.
                          Defaults to `Strict`. Not allowed for `None` state.
                        enum:
                        - Strict
                        - Report
                        type: string
                      restartAtMost:
                        description: |-
                          If set, a restart point that is due after `restartEvery` calls waits for an idle moment, but
                          for no more than this number of calls in all. Only for `Directory` state.
                        maximum: 1000000000.0
                        minimum: 10.0
                        type: integer
                      restartEvery:
                        description: |-
                          Number of calls to the app between restart points, at which every replica stops its app,
                          snapshots the directory and starts the app again. Defaults to 5000. Only for `Directory`
                          state.
                        maximum: 1000000000.0
                        minimum: 10.0
                        type: integer
                      snapshotPath:
                        description: |-
                          Path at which `GET` returns the whole state and `PUT` replaces it. Snapshots shorten replays
                          and allow old bodies to be dropped. Not allowed for `None` or `Directory` state.
                        maxLength: 1024
                        type: string
                        x-kubernetes-validations:
                        - message: the path must be absolute and have no query, dot segments or spaces; write a path such as `/healthz`
                          rule: self.matches('^/[!-~]*$') && !self.matches('[?#]|(^|/)[.][.]?(/|$)')
                      stopGrace:
                        description: |-
                          How long the app may take to exit after SIGTERM before it is killed. Only for `Directory`
                          state. Defaults to `10s`.
                        maxLength: 32
                        type: string
                        x-kubernetes-validations:
                        - message: write a duration from 100ms to 10m, in whole ms, s, m or h
                          rule: self.matches('^[0-9]{1,9}(ms|s|m|h)( ?[0-9]{1,9}(ms|s|m|h)){0,3}$') && duration(self.replace(' ', '')) >= duration('100ms') && duration(self.replace(' ', '')) <= duration('10m')
                      type:
                        default: Memory
                        description: |-
                          `None`: the app is stateless. `Memory`: state is lost on restart and rebuilt by replaying
                          requests; that replay is its only copy. `Directory`: the app keeps its state in one
                          directory, which is snapshotted at restart points. `Durable`: the app stores its state on a
                          volume, together with the ordinal of the last request applied.
                        enum:
                        - None
                        - Memory
                        - Durable
                        - Directory
                        type: string
                    type: object
                    x-kubernetes-validations:
                    - message: 'app.state.path: a Directory app needs a volume; set the directory in which it stores its data'
                      rule: self.type != 'Directory' || has(self.path)
                    - message: 'app.state: only a Directory app has path, exclude and restartEvery; remove them, or choose Directory'
                      rule: self.type == 'Directory' || (!has(self.path) && !has(self.restartEvery) && (!has(self.exclude) || size(self.exclude) == 0))
                    - message: 'app.state: only a Directory app has crashSafe, logs, quietTime and stopGrace; remove them, or choose Directory'
                      rule: self.type == 'Directory' || (!(has(self.crashSafe) && self.crashSafe) && !has(self.quietTime) && !has(self.stopGrace) && (!has(self.logs) || size(self.logs) == 0))
                    - message: 'app.state.snapshotPath: the snapshots of a Directory app are taken from its files; remove it, or choose Memory'
                      rule: self.type != 'Directory' || !has(self.snapshotPath)
                    - message: app.state.path is immutable because a replay must find the files where they were; create a new service
                      rule: '!has(self.path) || !has(oldSelf.path) || self.path == oldSelf.path'
                    - message: 'app.state.restartAtMost: it limits how long a Directory app''s restart point may wait once restartEvery calls have made it due; set it to at least restartEvery, or remove it'
                      rule: '!has(self.restartAtMost) || (self.type == ''Directory'' && self.restartAtMost >= (has(self.restartEvery) ? self.restartEvery : 5000))'
                    - message: app.state.type can change only between Memory and Directory; restore the previous value, or create a new service
                      rule: self.type == oldSelf.type || (self.type in ['Memory', 'Directory'] && oldSelf.type in ['Memory', 'Directory'])
                    - message: 'app.state.appliedPath: a Durable app must report the last request that it applied; set the path that returns {"ordinal": N}, or choose Memory'
                      rule: self.type != 'Durable' || has(self.appliedPath)
                    - message: 'app.state.mountPath: a Durable app needs a volume; set the directory in which it stores its data'
                      rule: self.type != 'Durable' || has(self.mountPath)
                    - message: 'app.state: only a Durable app has an appliedPath and a mountPath; remove them, or choose Durable'
                      rule: self.type == 'Durable' || (!has(self.appliedPath) && !has(self.mountPath))
                    - message: 'app.state.exactSnapshots: it describes the snapshots at snapshotPath; set that, or remove it'
                      rule: '!has(self.exactSnapshots) || !self.exactSnapshots || has(self.snapshotPath)'
                    - message: 'app.state.snapshotPath: a stateless app has no state to snapshot; remove it, or choose Memory'
                      rule: self.type != 'None' || !has(self.snapshotPath)
                    - message: 'app.state.replay: a stateless app is never replayed; remove it, or choose Memory'
                      rule: self.type != 'None' || !has(self.replay)
                  tentativeExecution:
                    description: |-
                      Whether the app may receive requests before they commit, which lowers latency. It can then
                      receive requests that never commit, so it must have no outside effects. Requires `None`
                      state and `Own` determinism.
                    type: boolean
                  timeout:
                    default: 30s
                    description: How long a replica waits for its app to respond to one request.
                    maxLength: 32
                    type: string
                    x-kubernetes-validations:
                    - message: write a duration from 10ms to 24h, in whole ms, s, m or h
                      rule: self.matches('^[0-9]{1,9}(ms|s|m|h)( ?[0-9]{1,9}(ms|s|m|h)){0,3}$') && duration(self.replace(' ', '')) >= duration('10ms') && duration(self.replace(' ', '')) <= duration('8784h')
                    - message: the duration cannot be changed to more than 24h
                      rule: self == oldSelf || !self.matches('^[0-9]{1,9}(ms|s|m|h)( ?[0-9]{1,9}(ms|s|m|h)){0,3}$') || duration(self.replace(' ', '')) <= duration('24h')
                  writablePaths:
                    description: |-
                      Directories in the container in which the app writes files that are not state, such as
                      `/var/cache/nginx`. `/tmp` is always writable. `byz run` ignores this field.
                    items:
                      maxLength: 1024
                      type: string
                      x-kubernetes-validations:
                      - message: the directory must be an absolute path without dot segments, spaces or a trailing slash, outside /byzantine, /dev, /proc, /sys and /tmp; write a path such as `/data`
                        rule: self.matches('^(/[!-.0-~]+)+$') && !self.matches('/[.][.]?(/|$)|^/(byzantine|dev|proc|sys|tmp)(/|$)')
                    maxItems: 32
                    type: array
                    x-kubernetes-list-type: set
                type: object
                x-kubernetes-validations:
                - message: app.determinism is immutable because a replay must reproduce the original time and random numbers; create a new service
                  rule: has(self.determinism) == has(oldSelf.determinism) && (!has(self.determinism) || self.determinism == oldSelf.determinism)
                - message: 'app.concurrentReads: with Provided determinism, requests run one at a time; remove it, or set `determinism: Own` if the app uses neither the clock nor random numbers'
                  rule: '!self.concurrentReads || (has(self.determinism) ? self.determinism == ''Own'' : self.state.type in [''None'', ''Durable''])'
                - message: 'app.agreedTiming: agreed timing needs Provided determinism; set `determinism: Provided`, or remove it'
                  rule: '!has(self.agreedTiming) || !self.agreedTiming || (has(self.determinism) ? self.determinism == ''Provided'' : self.state.type in [''Memory'', ''Directory''])'
                - message: 'app.agreedTiming: BYZANTINE_AGREED_TIMING in app.env is the same setting, and differs; remove the variable, which the field replaces'
                  rule: '!has(self.agreedTiming) || !has(self.env) || self.env.all(v, v.name != ''BYZANTINE_AGREED_TIMING'' || (!has(v.valueFrom) && self.agreedTiming == (has(v.value) && v.value == ''1'')))'
                - message: 'app.readers: readers see only the app''s files, so those must hold every acknowledged write at every moment; if they do, set app.state.crashSafe to true, and otherwise remove it'
                  rule: '!has(self.readers) || self.readers == 0 || !has(self.state.crashSafe) || self.state.crashSafe'
                - message: 'app.readers: readers share only files with the main process, so they need Directory state; remove it, or choose Directory'
                  rule: '!has(self.readers) || self.readers == 0 || self.state.type == ''Directory'''
                - message: 'app.readOnlyPaths: only readers allow a path to be excluded; remove it and list the other paths, or set app.readers'
                  rule: '!has(self.readOnlyPaths) || (has(self.readers) && self.readers > 0) || self.readOnlyPaths.all(p, !p.startsWith(''!''))'
                - message: 'app.readOnlyPaths: `!/` excludes every request; remove it, or remove app.readers'
                  rule: '!has(self.readOnlyPaths) || !(''!/'' in self.readOnlyPaths)'
                - message: 'app.readOnlyPaths: with Provided determinism, a read can use up random numbers that the app drew in advance, and no replay would repeat that; remove it, or set `determinism: Own` if the app uses neither the clock nor random numbers'
                  rule: '!has(self.readOnlyPaths) || size(self.readOnlyPaths) == 0 || (has(self.readers) && self.readers > 0) || (has(self.determinism) ? self.determinism == ''Own'' : self.state.type in [''None'', ''Durable''])'
                - message: 'app.tentativeExecution: an app with state cannot undo a call that does not commit; remove it, or set `state.type: None` if the app is stateless'
                  rule: '!has(self.tentativeExecution) || !self.tentativeExecution || self.state.type == ''None'''
                - message: 'app.tentativeExecution: with Provided determinism, a discarded call can use up random numbers on one replica alone; remove it, or set `determinism: Own` if the app uses neither the clock nor random numbers'
                  rule: '!has(self.tentativeExecution) || !self.tentativeExecution || !has(self.determinism) || self.determinism == ''Own'''
                - message: app.launcher is immutable because a replay must reproduce the original time and random numbers; create a new service
                  rule: self.state.type == 'Directory' || (has(self.launcher) && self.launcher) == (has(oldSelf.launcher) && oldSelf.launcher)
                - message: 'app.launcher: with Own determinism, the launcher has no effect; remove it, or set `determinism: Provided`'
                  rule: '!has(self.launcher) || !self.launcher || self.state.type == ''Directory'' || (has(self.determinism) ? self.determinism == ''Provided'' : self.state.type == ''Memory'')'
                - message: 'app.files: a restore replaces everything in app.state.path; mount the files elsewhere'
                  rule: '!has(self.state.path) || !has(self.files) || self.files.all(f, !(f.mountPath + ''/'').startsWith(self.state.path + ''/''))'
                - message: 'app.files: the launcher empties /tmp before each start; mount the files elsewhere'
                  rule: '!has(self.files) || !(self.state.type == ''Directory'' || (self.state.type == ''Memory'' && has(self.launcher) && self.launcher)) || self.files.all(f, !(f.mountPath + ''/'').startsWith(''/tmp/''))'
                - message: app.securityContext.runAsUser cannot change with Directory state because that user owns the files on both volumes; restore the previous value, or create a new service
                  rule: 'self.state.type != ''Directory'' || (has(self.securityContext.runAsUser) ? self.securityContext.runAsUser : 65532) == (has(oldSelf.securityContext.runAsUser) ? oldSelf.securityContext.runAsUser : 65532)'
              consensus:
                default:
                  checkpointInterval: 128
                  clockBound: 1s
                  requestTimeout: 2s
                description: Settings of the consensus protocol.
                properties:
                  checkpointInterval:
                    default: 128
                    description: |-
                      Number of sequences between journal compactions. Lower values cost throughput, and higher
                      values cost disk space. Snapshots are taken at multiples of 16 times this interval.
                    maximum: 4096.0
                    minimum: 8.0
                    type: integer
                  clockBound:
                    default: 1s
                    description: |-
                      Largest accepted difference between the time that the primary proposes and a replica's own
                      clock.
                    maxLength: 32
                    type: string
                    x-kubernetes-validations:
                    - message: write a duration from 10ms to 24h, in whole ms, s, m or h
                      rule: self.matches('^[0-9]{1,9}(ms|s|m|h)( ?[0-9]{1,9}(ms|s|m|h)){0,3}$') && duration(self.replace(' ', '')) >= duration('10ms') && duration(self.replace(' ', '')) <= duration('8784h')
                    - message: the duration cannot be changed to more than 24h
                      rule: self == oldSelf || !self.matches('^[0-9]{1,9}(ms|s|m|h)( ?[0-9]{1,9}(ms|s|m|h)){0,3}$') || duration(self.replace(' ', '')) <= duration('24h')
                  replyQuorum:
                    description: |-
                      Number of replicas that must sign a proof, from 2f+1 to n-f. Defaults to the ordering
                      quorum, which is 2f+1 with 3f+1 replicas.
                    maximum: 15.0
                    minimum: 1.0
                    type: integer
                  requestTimeout:
                    default: 2s
                    description: How long a request may wait to be committed before a replica starts a view change.
                    maxLength: 32
                    type: string
                    x-kubernetes-validations:
                    - message: write a duration from 10ms to 24h, in whole ms, s, m or h
                      rule: self.matches('^[0-9]{1,9}(ms|s|m|h)( ?[0-9]{1,9}(ms|s|m|h)){0,3}$') && duration(self.replace(' ', '')) >= duration('10ms') && duration(self.replace(' ', '')) <= duration('8784h')
                    - message: the duration cannot be changed to more than 24h
                      rule: self == oldSelf || !self.matches('^[0-9]{1,9}(ms|s|m|h)( ?[0-9]{1,9}(ms|s|m|h)){0,3}$') || duration(self.replace(' ', '')) <= duration('24h')
                type: object
                x-kubernetes-validations:
                - message: consensus.checkpointInterval is immutable because all replicas must take snapshots at the same sequences; create a new service
                  rule: self.checkpointInterval == oldSelf.checkpointInterval
              exec:
                description: |-
                  A command that changes the files of a `Directory` app once, on all replicas. If the same edit
                  changes the app, the command runs first, with the old version. `byz exec` sets and removes
                  this field, and `byz run` ignores it.
                properties:
                  command:
                    description: The program and its arguments, of up to 64 KiB in all. No shell is involved.
                    items:
                      type: string
                    maxItems: 1024
                    minItems: 1
                    type: array
                  dryRun:
                    description: Whether to stop after the trial, so that nothing changes.
                    type: boolean
                  input:
                    description: The command's standard input, of up to 512 KiB.
                    maxLength: 524288
                    type: string
                  ticket:
                    description: The message of the condition `Ticket`. Each ticket is good for one attempt.
                    type: string
                required:
                - command
                - ticket
                type: object
              faultTolerance:
                default: 1
                description: |-
                  Number of replicas that may crash or be malicious at the same time (f). 0 makes a single
                  provider: one replica, whose signature nobody else has checked.
                maximum: 7.0
                minimum: 0.0
                type: integer
              http:
                default:
                  keyRetention: 1h
                  maxBodyBytes: 134217728
                description: |-
                  How gateways handle requests and responses. All replicas apply a change at one agreed
                  request, except that `cors`, `readPaths` and `unorderedPaths` are rolled out.
                properties:
                  behavior:
                    description: |-
                      The least behavior version. It need not be set: a new service has the latest version, and an
                      earlier service adopts that by itself.
                    maximum: 9.0
                    minimum: 2.0
                    type: integer
                  clientSignatures:
                    description: |-
                      Whether every replica verifies client signatures (RFC 9421) and gives the app the client's key
                      in `Byzantine-Client`. Unsigned requests are still served. Needs a `keyRetention` of at least
                      10m.
                    type: boolean
                  cors:
                    default: {}
                    description: Cross-origin access from browsers.
                    properties:
                      allowOrigins:
                        description: Origins whose pages may read responses, such as `https://example.org`, or `*` for all.
                        items:
                          maxLength: 300
                          type: string
                          x-kubernetes-validations:
                          - message: it is not a web origin; write scheme and host without a trailing slash, such as `https://example.org`, or `*`
                            rule: self.matches('^([*]|https?://[a-z0-9]([-a-z0-9.]*[a-z0-9])?(:[0-9]{1,5})?)$')
                        maxItems: 64
                        type: array
                        x-kubernetes-list-type: atomic
                    type: object
                  dropRequestHeaders:
                    description: |-
                      Request headers to remove before the app sees them, in lower case. Cannot include
                      `authorization`, `content-digest`, `content-type`, `host` or `idempotency-key`.
                    items:
                      maxLength: 100
                      type: string
                      x-kubernetes-validations:
                      - message: it is not a header name in lower case; write a name such as `x-tenant`
                        rule: self.matches('^[a-z0-9!#$%&*+.^_`|~-]+$')
                    maxItems: 16
                    type: array
                    x-kubernetes-list-type: set
                  dropResponseHeaders:
                    description: Response headers to remove because they differ between replicas, in lower case.
                    items:
                      maxLength: 100
                      type: string
                      x-kubernetes-validations:
                      - message: it is not a header name in lower case; write a name such as `x-tenant`
                        rule: self.matches('^[a-z0-9!#$%&*+.^_`|~-]+$')
                    maxItems: 64
                    type: array
                    x-kubernetes-list-type: set
                  hosts:
                    description: |-
                      Hosts by which clients reach the service, such as `https://shop.example`. The app sees the
                      client's host and scheme if they are listed, and the first entry otherwise. An entry without
                      a scheme or port matches any. Defaults to loopback and the service's cluster names.
                    items:
                      maxLength: 300
                      type: string
                      x-kubernetes-validations:
                      - message: it is not a lower-case host with an optional scheme and port; write a host such as `shop.example` or `https://shop.example:8443`, without a path or wildcard
                        rule: self.matches('^(https?://)?([a-z0-9]([-a-z0-9._]*[a-z0-9])?|\\[[0-9a-f:]+\\])(:[0-9]{1,5})?$') && !self.matches(':(0[0-9]*|6553[6-9]|655[4-9][0-9]|65[6-9][0-9]{2}|6[6-9][0-9]{3}|[7-9][0-9]{4})$')
                    maxItems: 64
                    type: array
                    x-kubernetes-list-type: atomic
                  keyRetention:
                    default: 1h
                    description: How long an `Idempotency-Key` is remembered, and how far in the future its expiry may be.
                    maxLength: 32
                    type: string
                    x-kubernetes-validations:
                    - message: write a duration from 1m to 8784h, in whole ms, s, m or h
                      rule: self.matches('^[0-9]{1,9}(ms|s|m|h)( ?[0-9]{1,9}(ms|s|m|h)){0,3}$') && duration(self.replace(' ', '')) >= duration('1m') && duration(self.replace(' ', '')) <= duration('8784h')
                  maxBodyBytes:
                    default: 134217728
                    description: |-
                      Largest request or response body, in bytes. The default applies to new services: one that
                      was created with the earlier default of 1 MiB keeps it.
                    maximum: 1073741824.0
                    minimum: 1.0
                    type: integer
                  publicLedger:
                    description: |-
                      Whether gateways serve every request and response to anybody, for `byz audit --replay`. That
                      includes credentials, and the app's random numbers become public. Nothing is pruned.
                      Immutable.
                    type: boolean
                  readPaths:
                    description: |-
                      Paths at which a POST only reads, such as `/graphql` or `/**/git-upload-pack`. A replay still
                      sends such a request, but only reports a differing response, unless a success has become an
                      error. GraphQL mutations remain writes.
                    items:
                      maxLength: 256
                      type: string
                      x-kubernetes-validations:
                      - message: a read path is one absolute path, without parameters, commas, a query or dot segments, and not only wildcards; write a path such as `/graphql`, `/indexes/*/search` or `/**/git-upload-pack`, where `*` matches within a segment and `**` any number of whole segments
                        rule: self.matches('^/[!-~]*$') && !self.matches('[?#,;{}<>|^\\[\\]\\\\]|/:|//|[$]$|[.][.]|/[.](/|$)|%(2[5EeFf]|5[Cc])|[^/][*][*]|[*][*][^/]|^/[*][/*]*$')
                    maxItems: 64
                    type: array
                    x-kubernetes-list-type: set
                  unorderedPaths:
                    description: |-
                      Paths that a gateway forwards to its own app only, without consensus or proof. They must not
                      change state or include `app.state.snapshotPath`.
                    items:
                      maxLength: 1024
                      type: string
                      x-kubernetes-validations:
                      - message: the path must be absolute and have no query, dot segments or spaces; write a path such as `/healthz`
                        rule: self.matches('^/[!-~]*$') && !self.matches('[?#]|(^|/)[.][.]?(/|$)')
                    maxItems: 64
                    type: array
                    x-kubernetes-list-type: set
                type: object
                x-kubernetes-validations:
                - message: 'http.dropRequestHeaders: proofs depend on idempotency-key, content-digest, content-type, authorization and host; remove them from this list'
                  rule: '!has(self.dropRequestHeaders) || self.dropRequestHeaders.all(h, !(h in [''authorization'', ''idempotency-key'', ''content-digest'', ''content-type'', ''host'']))'
                - message: 'http.keyRetention: signed requests expire five minutes ahead; set it to at least 10m, or remove clientSignatures'
                  rule: '!has(self.clientSignatures) || !self.clientSignatures || duration(self.keyRetention.replace('' '', '''')) >= duration(''10m'')'
                - message: http.publicLedger is immutable because it decides whether past requests and the app's random numbers are secret; create a new service
                  rule: (has(self.publicLedger) && self.publicLedger) == (has(oldSelf.publicLedger) && oldSelf.publicLedger)
              keyGeneration:
                default: 1
                description: |-
                  Increase to rotate the keys of all replicas, which starts a new epoch. Cannot be decreased.
                  `byz run` ignores it.
                maximum: 1000000.0
                minimum: 1.0
                type: integer
              members:
                description: |-
                  The replicas that run in other clusters or on plain hosts. The operator runs all others.
                  `byz run` ignores it.
                items:
                  description: 'An element of `spec.members`: a replica in another cluster or on a plain host.'
                  properties:
                    address:
                      description: '`host:port` at which the local replicas reach this replica''s peer port.'
                      maxLength: 260
                      type: string
                      x-kubernetes-validations:
                      - message: it is not a lower-case host with a port; write an address such as `wallet-2.bank.example:15081`
                        rule: self.matches('^([a-z0-9]([-a-z0-9.]*[a-z0-9])?|\\[[0-9a-f:]+\\]):[0-9]{1,5}$') && !self.matches(':(0[0-9]*|6553[6-9]|655[4-9][0-9]|65[6-9][0-9]{2}|6[6-9][0-9]{3}|[7-9][0-9]{4})$')
                    fingerprint:
                      additionalProperties:
                        type: string
                      description: |-
                        Digests of the secret and the settings that all replicas must share. Keys
                        are accepted only with a fingerprint that matches that of the local replicas.
                      maxProperties: 16
                      type: object
                    incarnation:
                      default: 1
                      description: Increase, together with new keys, to approve the replacement of the replica.
                      maximum: 1000000.0
                      minimum: 1.0
                      type: integer
                    keys:
                      description: The replica's public keys. The service starts once those of all replicas are known.
                      properties:
                        cosigner:
                          description: Public key with which the replica signs proofs.
                          maxLength: 44
                          type: string
                          x-kubernetes-validations:
                          - message: it is not a public key of 32 bytes in base64; copy it from status.localMembers in the other cluster, or from `byz keygen`
                            rule: self.matches('^[A-Za-z0-9+/]{43}=$')
                        link:
                          description: Public key that identifies the replica to its peers.
                          maxLength: 44
                          type: string
                          x-kubernetes-validations:
                          - message: it is not a public key of 32 bytes in base64; copy it from status.localMembers in the other cluster, or from `byz keygen`
                            rule: self.matches('^[A-Za-z0-9+/]{43}=$')
                        vote:
                          description: Public key with which the replica signs its votes.
                          maxLength: 44
                          type: string
                          x-kubernetes-validations:
                          - message: it is not a public key of 32 bytes in base64; copy it from status.localMembers in the other cluster, or from `byz keygen`
                            rule: self.matches('^[A-Za-z0-9+/]{43}=$')
                      required:
                      - cosigner
                      - link
                      - vote
                      type: object
                    ordinal:
                      description: The replica that runs elsewhere, from 0 to n-1.
                      maximum: 21.0
                      minimum: 0.0
                      type: integer
                  required:
                  - address
                  - ordinal
                  type: object
                maxItems: 21
                type: array
                x-kubernetes-list-map-keys:
                - ordinal
                x-kubernetes-list-type: map
              networkPolicy:
                default:
                  enabled: true
                description: The network policy for the replicas' pods.
                properties:
                  enabled:
                    default: true
                    description: |-
                      Whether to create a network policy. It opens the peer port to replicas, the admin port to the
                      operator and to monitoring namespaces, and the gateway port as `gateway` says.
                    type: boolean
                  gateway:
                    description: Whom the network policy admits to the gateway.
                    enum:
                    - Open
                    - Closed
                    type: string
                type: object
              outbound:
                description: The app's connections to other services.
                properties:
                  databasePorts:
                    description: |-
                      The ports of each replica's own database, on any host. Connections to them are neither
                      reported nor blocked. Not needed for a database in the replica's pod.
                    items:
                      maximum: 65535.0
                      minimum: 1.0
                      type: integer
                    maxItems: 16
                    type: array
                  direct:
                    description: Whether the app can reach other services without the relay.
                    enum:
                    - Block
                    - Allow
                    type: string
                  paths:
                    description: |-
                      Paths at and below which a POST, PUT, PATCH or DELETE may make outcalls. Each such request is
                      ordered alone, and all others wait for it. Requires `upstreams`. A change is applied by a
                      reconfiguration.
                    items:
                      maxLength: 200
                      type: string
                      x-kubernetes-validations:
                      - message: the path must be absolute, and have only letters, digits and `/-._~`, without dot segments; write a path such as `/api/topups`, which also covers everything below it
                        rule: self.matches('^(/|(/[-A-Za-z0-9._~]+)+/?)$') && !self.matches('/[.][.]?(/|$)')
                    maxItems: 64
                    type: array
                    x-kubernetes-list-type: set
                  relay:
                    description: |-
                      A separately administered relay. Without it, the operator runs one. Required with `upstreams` and
                      `spec.members`. `byz run` always starts its own.
                    properties:
                      address:
                        description: '`host:port` at which the sidecars reach the relay.'
                        maxLength: 260
                        type: string
                        x-kubernetes-validations:
                        - message: it is not a lower-case host with a port; write an address such as `relay.payments:15084`
                          rule: self.matches('^([a-z0-9]([-a-z0-9.]*[a-z0-9])?|\\[[0-9a-f:]+\\]):[0-9]{1,5}$') && !self.matches(':(0[0-9]*|6553[6-9]|655[4-9][0-9]|65[6-9][0-9]{2}|6[6-9][0-9]{3}|[7-9][0-9]{4})$')
                      publicKey:
                        description: |-
                          The relay's public key, as `byz keygen --relay` prints it. A change is applied by a
                          reconfiguration.
                        maxLength: 44
                        type: string
                        x-kubernetes-validations:
                        - message: it is not a public key of 32 bytes in base64; copy it from the output of `byz keygen --relay`
                          rule: self.matches('^[A-Za-z0-9+/]{43}=$')
                    required:
                    - address
                    - publicKey
                    type: object
                  replays:
                    default: Allow
                    description: |-
                      What happens to the app's direct connections while it starts, and in replays, trials and audits.
                      With `Allow`, the default, the app repeats the calls that `direct` allows. `Block` makes the connections fail, and
                      requires `Provided` determinism.
                    enum:
                    - Allow
                    - Block
                    type: string
                  upstreams:
                    description: |-
                      The services that the app may call through the relay. Requires `paths`, and is not allowed with
                      `Durable` state. Each one's position decides its port, so add new ones at the end.
                    items:
                      description: 'An element of `spec.outbound.upstreams`: a service that the app may call through the relay.'
                      properties:
                        credential:
                          description: The secret that the relay adds to each outcall. Only the relay uses it.
                          properties:
                            file:
                              description: The file with the header's whole value, such as `Bearer sk_live_1`, for `byz run` and `byz relay`.
                              maxLength: 1024
                              type: string
                              x-kubernetes-validations:
                              - message: it is not the path of a file; write a path such as `/run/secrets/payments`
                                rule: self.matches('^[^\\x00-\\x1f]*[^\\x00-\\x1f/]$')
                            header:
                              description: The header that the relay sets or replaces, such as `Authorization`.
                              maxLength: 100
                              type: string
                              x-kubernetes-validations:
                              - message: it is not the name of a header that can hold a credential; write only the name, such as `Authorization` or `X-Api-Key`
                                rule: self.matches('^[A-Za-z0-9!#$%&*+.^_`|~-]+$') && !self.matches('(?i)^(host|connection|content-length|keep-alive|te|trailer|transfer-encoding|upgrade)$')
                            secretKeyRef:
                              description: |-
                                The key of a Secret with that value, for the operator's relay. Only that relay's pod mounts it, and
                                the app must not refer to it.
                              properties:
                                key:
                                  description: The key.
                                  maxLength: 253
                                  type: string
                                  x-kubernetes-validations:
                                  - message: a Secret's key must have 1 to 253 characters from letters, digits, -, _ and .; use one of the keys in the Secret's data, such as `authorization`
                                    rule: self.matches('^[-._a-zA-Z0-9]+$')
                                name:
                                  description: The name of the Secret.
                                  maxLength: 253
                                  type: string
                                  x-kubernetes-validations:
                                  - message: an object's name must have 1 to 253 characters from a-z, 0-9, - and ., and start and end with a letter or digit; use the metadata.name of the Secret or ConfigMap, such as `payments`
                                    rule: self.matches('^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$')
                              required:
                              - key
                              - name
                              type: object
                          required:
                          - header
                          type: object
                          x-kubernetes-validations:
                          - message: 'outbound.upstreams: a credential names no secret; set file, secretKeyRef or both'
                            rule: has(self.file) || has(self.secretKeyRef)
                        env:
                          description: |-
                            The variable in which the app gets the URL to call. It is part of the app's environment, and
                            changes like `app.env`.
                          maxLength: 256
                          type: string
                          x-kubernetes-validations:
                          - message: a variable name must consist of letters, digits and _, and must not start with a digit; use a name such as `LOG_LEVEL`
                            rule: self.matches('^[A-Za-z_][A-Za-z0-9_]*$')
                        name:
                          description: Its name in outcall records, the status and metrics.
                          maxLength: 40
                          type: string
                          x-kubernetes-validations:
                          - message: a name must have 1 to 40 characters from a-z, 0-9 and -, start with a letter and end with a letter or digit; use a name such as `wallet`
                            rule: self.matches('^[a-z]([-a-z0-9]*[a-z0-9])?$')
                        timeout:
                          default: 3s
                          description: How long the relay waits for a response. All other requests wait too.
                          maxLength: 32
                          type: string
                          x-kubernetes-validations:
                          - message: write a duration from 100ms to 30s, in whole ms, s, m or h
                            rule: self.matches('^[0-9]{1,9}(ms|s|m|h)( ?[0-9]{1,9}(ms|s|m|h)){0,3}$') && duration(self.replace(' ', '')) >= duration('100ms') && duration(self.replace(' ', '')) <= duration('30s')
                        url:
                          description: Where the relay sends the outcalls. A path in it is put before the app's. Only the relay uses it.
                          maxLength: 1024
                          type: string
                          x-kubernetes-validations:
                          - message: the URL must have http or https and a lower-case host, and no user, password, query, fragment or dot segment; write a URL such as `https://pay.example` or `https://pay.example/v1`, and put secrets into the file of `credential`
                            rule: self.matches('^https?://([a-z0-9]([-a-z0-9._]*[a-z0-9])?|\\[[0-9a-f:]+\\])(:[0-9]{1,5})?(/([-A-Za-z0-9._~!$&()*+,;=:@]|%[0-9A-Fa-f]{2})+)*/?$') && !self.matches('/([.]|%2[Ee]){1,2}(/|$)|^https?://[^/]*:(0[0-9]*|6553[6-9]|655[4-9][0-9]|65[6-9][0-9]{2}|6[6-9][0-9]{3}|[7-9][0-9]{4})(/|$)')
                      required:
                      - env
                      - name
                      - url
                      type: object
                      x-kubernetes-validations:
                      - message: 'outbound.upstreams: Byzantine uses this variable for something else; choose a name such as `PAYMENTS_URL`'
                        rule: '!(self.env in [''PORT'', ''LD_PRELOAD'']) && !self.env.startsWith(''BYZANTINE_'')'
                    maxItems: 16
                    type: array
                    x-kubernetes-validations:
                    - message: 'outbound.upstreams: two upstreams have the same name or variable; rename one of them'
                      rule: self.all(a, self.exists_one(b, a.name == b.name || a.env == b.env))
                type: object
                x-kubernetes-validations:
                - message: 'outbound.upstreams: outbound.paths and outbound.relay have no effect without an upstream; list the services that the app calls, or remove those fields'
                  rule: (has(self.upstreams) && size(self.upstreams) > 0) || (!has(self.relay) && (!has(self.paths) || size(self.paths) == 0))
                - message: 'outbound.paths: the app can call an upstream only during a write to one of these paths; list the paths of the requests that make outcalls, such as `/api/topups`'
                  rule: '!has(self.upstreams) || size(self.upstreams) == 0 || (has(self.paths) && size(self.paths) > 0)'
                - message: 'outbound.upstreams: the operator''s relay takes its credentials from Secrets; add `secretKeyRef: {name: SECRET, key: KEY}` to each credential'
                  rule: '!has(self.upstreams) || has(self.relay) || self.upstreams.all(u, !has(u.credential) || has(u.credential.secretKeyRef))'
              overrides:
                description: Settings for individual replicas, such as an independent implementation of the app.
                items:
                  description: 'An element of `spec.overrides`: replica `ordinal` runs something else, or elsewhere.'
                  properties:
                    args:
                      description: Replaces `app.args` for this replica.
                      items:
                        type: string
                      maxItems: 64
                      type: array
                    command:
                      description: Replaces `app.command` for this replica.
                      items:
                        type: string
                      maxItems: 64
                      type: array
                    env:
                      description: Variables to add to `app.env` for this replica, replacing variables of the same name.
                      items:
                        description: A variable of the app's environment.
                        properties:
                          name:
                            description: Name of the variable.
                            maxLength: 256
                            type: string
                            x-kubernetes-validations:
                            - message: a variable name must consist of letters, digits and _, and must not start with a digit; use a name such as `LOG_LEVEL`
                              rule: self.matches('^[A-Za-z_][A-Za-z0-9_]*$')
                          value:
                            description: Value of the variable.
                            type: string
                          valueFrom:
                            description: Source of the value. Cannot be combined with `value`.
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
                        - message: 'env: a variable cannot have both value and valueFrom; remove one of them'
                          rule: '!(has(self.value) && has(self.valueFrom))'
                      maxItems: 64
                      type: array
                      x-kubernetes-list-map-keys:
                      - name
                      x-kubernetes-list-type: map
                    image:
                      description: Replaces `app.image` for this replica.
                      maxLength: 1024
                      type: string
                      x-kubernetes-validations:
                      - message: it is not an image reference; write a reference such as `registry.example/wallet@sha256:…`
                        rule: self.matches('^[!-~]+$')
                    incarnation:
                      default: 1
                      description: |-
                        Increase to replace a replica. It gets empty volumes and new keys, which start a new epoch.
                        Its old claims are deleted once it votes. Cannot be decreased.
                      maximum: 1000000.0
                      minimum: 1.0
                      type: integer
                    nodeSelector:
                      additionalProperties:
                        type: string
                      description: Labels to add to `template.nodeSelector` for this replica, replacing entries of the same key.
                      type: object
                    ordinal:
                      description: The replica to override, from 0 to n-1.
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
                description: Whether to suspend rollouts. The service keeps handling requests.
                type: boolean
              peerService:
                default:
                  type: ClusterIP
                description: The Services `NAME-I-peer`, through which the replicas in `members` reach the local ones.
                properties:
                  annotations:
                    additionalProperties:
                      type: string
                    description: Annotations of the Services.
                    type: object
                  type:
                    default: ClusterIP
                    description: Type of the Services.
                    enum:
                    - ClusterIP
                    - NodePort
                    - LoadBalancer
                    type: string
                type: object
              proofs:
                default:
                  domain: cluster.local
                  publicEntries: false
                  transport: Auto
                description: Settings of the proofs that responses carry.
                properties:
                  domain:
                    default: cluster.local
                    description: 'DNS suffix of the name under which proofs are signed: `NAME.NAMESPACE.DOMAIN`.'
                    maxLength: 253
                    type: string
                    x-kubernetes-validations:
                    - message: it is not a lower-case DNS name; write a DNS name such as `cluster.local` or `bank.example`
                      rule: self.matches('^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?([.][a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?)*$')
                  namespace:
                    description: |-
                      Namespace in the name under which proofs are signed; by default the resource's own. Set it where the service also
                      runs, or first ran, in a namespace of another name.
                    maxLength: 63
                    type: string
                    x-kubernetes-validations:
                    - message: a namespace must have 1 to 63 characters from a-z, 0-9 and -, and must not start or end with -; use a namespace such as `default`
                      rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?$')
                  publicEntries:
                    default: false
                    description: Reserved. The value is accepted and has no effect.
                    type: boolean
                  transport:
                    default: Auto
                    description: |-
                      How a response carries its proof. `Inline`: in a header. `Link`: as a link to fetch. `Auto`:
                      inline up to 3 kB, and as a link above that.
                    enum:
                    - Auto
                    - Inline
                    - Link
                    type: string
                type: object
                x-kubernetes-validations:
                - message: proofs.domain is immutable because it is signed in every proof; create a new service
                  rule: self.domain == oldSelf.domain
                - message: proofs.namespace is immutable because it is signed in every proof; create a new service
                  rule: has(self.__namespace__) == has(oldSelf.__namespace__) && (!has(self.__namespace__) || self.__namespace__ == oldSelf.__namespace__)
              purge:
                description: |-
                  Removes every earlier copy of a `Directory` app's data from the replicas, once. It cannot be
                  undone. `byz purge` sets and removes this field, and `byz run` ignores it.
                properties:
                  ticket:
                    description: The message of the condition `Ticket`. Each ticket is good for one attempt.
                    type: string
                required:
                - ticket
                type: object
              replicas:
                description: Number of replicas (n). Must be at least 3f+1, which is the default. With f = 0 it must be 1.
                maximum: 22.0
                minimum: 1.0
                type: integer
              rollout:
                default:
                  app: Switch
                  maxPause: 2m
                  onFailure: Rollback
                  replay: false
                  timeout: 10m
                description: How changes are rolled out to the replicas.
                properties:
                  app:
                    default: Switch
                    description: |-
                      How a change of the app's image, command, args, env or files is applied once the service has
                      been ready. `Rolling` replaces one replica at a time, and is safe only if both versions
                      return identical responses. `Switch` tries the new version on one replica, and then pauses
                      the service to switch all replicas at the same request.
                    enum:
                    - Switch
                    - Rolling
                    type: string
                  comparePaths:
                    description: |-
                      Paths whose responses to GET must be equal before and after a restart of the app, in the
                      trial of a switch from `Memory` to `Directory` state.
                    items:
                      maxLength: 1024
                      type: string
                      x-kubernetes-validations:
                      - message: the path must be absolute and have no query, dot segments or spaces; write a path such as `/healthz`
                        rule: self.matches('^/[!-~]*$') && !self.matches('[?#]|(^|/)[.][.]?(/|$)')
                    maxItems: 64
                    type: array
                    x-kubernetes-list-type: set
                  maxPause:
                    default: 2m
                    description: |-
                      How long a switch may pause the service before it returns to the old version. The trial on
                      one replica may take half as long.
                    maxLength: 32
                    type: string
                    x-kubernetes-validations:
                    - message: write a duration from 1s to 24h, in whole ms, s, m or h
                      rule: self.matches('^[0-9]{1,9}(ms|s|m|h)( ?[0-9]{1,9}(ms|s|m|h)){0,3}$') && duration(self.replace(' ', '')) >= duration('1s') && duration(self.replace(' ', '')) <= duration('8784h')
                    - message: the duration cannot be changed to more than 24h
                      rule: self == oldSelf || !self.matches('^[0-9]{1,9}(ms|s|m|h)( ?[0-9]{1,9}(ms|s|m|h)){0,3}$') || duration(self.replace(' ', '')) <= duration('24h')
                  onFailure:
                    default: Rollback
                    description: |-
                      What happens when a replacement times out. `Rollback` returns that replica to its previous
                      revision, unless it was already down. `Pause` leaves it as it is. In both cases no further
                      replica is replaced.
                    enum:
                    - Rollback
                    - Pause
                    type: string
                  replay:
                    default: false
                    description: |-
                      Whether a switch may rebuild the state by replaying every request into the new version.
                      Required for `Memory` and `Durable` state without `snapshotPath`. The new version receives
                      the random numbers of the old one.
                    type: boolean
                  timeout:
                    default: 10m
                    description: How long the replacement of one replica may take.
                    maxLength: 32
                    type: string
                    x-kubernetes-validations:
                    - message: write a duration from 1s to 8784h, in whole ms, s, m or h
                      rule: self.matches('^[0-9]{1,9}(ms|s|m|h)( ?[0-9]{1,9}(ms|s|m|h)){0,3}$') && duration(self.replace(' ', '')) >= duration('1s') && duration(self.replace(' ', '')) <= duration('8784h')
                type: object
              schedules:
                description: |-
                  Requests that the replicas send to the app at agreed times, each of which runs at most once.
                  A change is applied by a reconfiguration.
                items:
                  description: 'An element of `spec.schedules`: a request that the replicas send to the app at agreed times.'
                  properties:
                    cron:
                      description: Minute, hour, day of the month, month and day of the week, in UTC, such as `0 3 * * *`.
                      maxLength: 128
                      type: string
                      x-kubernetes-validations:
                      - message: it is not a cron expression of five fields; write minute, hour, day of the month, month and day of the week, such as `0 3 * * MON-FRI`
                        rule: self.matches('^ *[-0-9*,/]+( +[-0-9*,/]+){2}( +[-0-9A-Za-z*,/]+){2} *$')
                    deadline:
                      default: 1h
                      description: How long after its time a tick may still run, for example after an outage.
                      maxLength: 32
                      type: string
                      x-kubernetes-validations:
                      - message: write a duration from 1m to 24h, in whole ms, s, m or h
                        rule: self.matches('^[0-9]{1,9}(ms|s|m|h)( ?[0-9]{1,9}(ms|s|m|h)){0,3}$') && duration(self.replace(' ', '')) >= duration('1m') && duration(self.replace(' ', '')) <= duration('8784h')
                      - message: the duration cannot be changed to more than 24h
                        rule: self == oldSelf || !self.matches('^[0-9]{1,9}(ms|s|m|h)( ?[0-9]{1,9}(ms|s|m|h)){0,3}$') || duration(self.replace(' ', '')) <= duration('24h')
                    method:
                      default: POST
                      description: The method of the request, which has no body.
                      enum:
                      - POST
                      - PUT
                      - PATCH
                      - DELETE
                      type: string
                    name:
                      description: The name that the app gets in `Byzantine-Schedule`.
                      maxLength: 40
                      type: string
                      x-kubernetes-validations:
                      - message: a name must have 1 to 40 characters from a-z, 0-9 and -, start with a letter and end with a letter or digit; use a name such as `wallet`
                        rule: self.matches('^[a-z]([-a-z0-9]*[a-z0-9])?$')
                    path:
                      description: The path of the request. Clients can no longer reach it, or anything below it.
                      maxLength: 200
                      type: string
                      x-kubernetes-validations:
                      - message: the path of a job must be absolute and not `/`, and have only letters, digits and `/-._~`, without dot segments; write a path such as `/jobs/invoices`
                        rule: self.matches('^(/[-A-Za-z0-9._~]+)+/?$') && !self.matches('/[.][.]?(/|$)')
                  required:
                  - cron
                  - name
                  - path
                  type: object
                maxItems: 32
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              service:
                default:
                  port: 80
                  type: ClusterIP
                description: The Kubernetes Service through which clients reach the gateways.
                properties:
                  annotations:
                    additionalProperties:
                      type: string
                    description: Annotations of the Service.
                    type: object
                  gateways:
                    description: |-
                      The origin at which browsers reach each replica's gateway, in the order of the replicas, such
                      as `https://r0.bank.example`. A page from one of them learns the others, and may call them
                      without cookies. The operator creates a `ClusterIP` Service `NAME-N-http` for each replica,
                      to route these origins to.
                    items:
                      maxLength: 300
                      type: string
                      x-kubernetes-validations:
                      - message: it is not a web origin as browsers write it; write scheme and host without a trailing slash or a default port, such as `https://r0.bank.example`
                        rule: self.matches('^https?://[a-z0-9]([-a-z0-9.]*[a-z0-9])?(:[0-9]{1,5})?$') && !self.matches('^(http://.*:80|https://.*:443)$')
                    maxItems: 64
                    type: array
                    x-kubernetes-list-type: set
                  port:
                    default: 80
                    description: Port of the Service.
                    maximum: 65535.0
                    minimum: 1.0
                    type: integer
                  type:
                    default: ClusterIP
                    description: Type of the Service.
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
                description: The sidecar container.
                properties:
                  image:
                    description: Sidecar image. Defaults to the one that the operator is configured with.
                    maxLength: 1024
                    type: string
                    x-kubernetes-validations:
                    - message: it is not an image reference; write a reference such as `registry.example/wallet@sha256:…`
                      rule: self.matches('^[!-~]+$')
                  logFormat:
                    default: json
                    description: 'Log format: one JSON object per line, or plain text.'
                    enum:
                    - json
                    - text
                    type: string
                  logLevel:
                    default: info
                    description: Lowest severity to log.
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
                    description: Compute resources of the sidecar container.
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
                description: Persistent volumes of the replicas.
                properties:
                  app:
                    default:
                      accessMode: ReadWriteOnce
                      size: 1Gi
                    description: Each app's volume. Used only with `Directory` and `Durable` state.
                    properties:
                      accessMode:
                        default: ReadWriteOnce
                        description: Access mode of the volume.
                        enum:
                        - ReadWriteOnce
                        - ReadWriteOncePod
                        - ReadWriteMany
                        type: string
                      size:
                        default: 1Gi
                        description: Volume size. Can be increased if the storage class allows it, but not decreased.
                        maxLength: 32
                        type: string
                        x-kubernetes-validations:
                        - message: 'storage: the size must be a quantity of at least 64Mi, such as 500Mi or 2.5Gi'
                          rule: isQuantity(self) && quantity(self).compareTo(quantity('64Mi')) >= 0 && quantity(self).compareTo(quantity('16E')) <= 0 && self.matches('^[+]?[0-9.]+([kMGTPE]|[KMGTPE]i|[eE][+]?[0-9]{1,2})?$')
                      storageClassName:
                        description: Storage class of the volume. Defaults to the cluster's default class.
                        maxLength: 253
                        type: string
                    type: object
                    x-kubernetes-validations:
                    - message: 'storage: storageClassName and accessMode are immutable; restore the previous values, or create a new service'
                      rule: self.accessMode == oldSelf.accessMode && has(self.storageClassName) == has(oldSelf.storageClassName) && (!has(self.storageClassName) || self.storageClassName == oldSelf.storageClassName)
                  ledger:
                    default:
                      accessMode: ReadWriteOnce
                      keepBodies: 24h
                      size: 32Gi
                    description: Each sidecar's volume, which holds its keys, journal and ledger.
                    properties:
                      accessMode:
                        default: ReadWriteOnce
                        description: Access mode of the volume.
                        enum:
                        - ReadWriteOnce
                        - ReadWriteOncePod
                        - ReadWriteMany
                        type: string
                      archive:
                        description: Where entries are written before they are deleted. Requires `Bounded` history.
                        properties:
                          claimName:
                            description: |-
                              An existing claim that all replicas can mount, usually with `ReadWriteMany`. Replica I writes
                              to its subdirectory `NAME-I`. `byz run` uses `--archive`, or `archive` in its data directory.
                            maxLength: 253
                            type: string
                            x-kubernetes-validations:
                            - message: it is not the name of a PersistentVolumeClaim; write a name such as `wallet-archive`
                              rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                        required:
                        - claimName
                        type: object
                      history:
                        description: |-
                          Whether old entries are deleted. `Keep`, the default, stores every entry, so the volume
                          eventually fills up. `Bounded` deletes those that no replay and no retry can need, and is not
                          allowed with `http.publicLedger`.
                        enum:
                        - Keep
                        - Bounded
                        type: string
                      keepBodies:
                        default: 24h
                        description: |-
                          Minimum time for which request and response bodies are stored. They are stored for at least
                          `http.keyRetention`, and for as long as a replay may need them.
                        maxLength: 32
                        type: string
                        x-kubernetes-validations:
                        - message: write a duration from 0s to 8784h, in whole ms, s, m or h
                          rule: self.matches('^[0-9]{1,9}(ms|s|m|h)( ?[0-9]{1,9}(ms|s|m|h)){0,3}$') && duration(self.replace(' ', '')) >= duration('0s') && duration(self.replace(' ', '')) <= duration('8784h')
                      size:
                        default: 32Gi
                        description: Volume size. Can be increased if the storage class allows it, but not decreased.
                        maxLength: 32
                        type: string
                        x-kubernetes-validations:
                        - message: 'storage: the size must be a quantity of at least 64Mi, such as 500Mi or 2.5Gi'
                          rule: isQuantity(self) && quantity(self).compareTo(quantity('64Mi')) >= 0 && quantity(self).compareTo(quantity('16E')) <= 0 && self.matches('^[+]?[0-9.]+([kMGTPE]|[KMGTPE]i|[eE][+]?[0-9]{1,2})?$')
                      storageClassName:
                        description: Storage class of the volume. Defaults to the cluster's default class.
                        maxLength: 253
                        type: string
                    type: object
                    x-kubernetes-validations:
                    - message: 'storage.ledger.archive: only entries that are deleted are archived; set `history: Bounded`, or remove the archive'
                      rule: '!has(self.archive) || (has(self.history) && self.history == ''Bounded'')'
                    - message: 'storage: storageClassName and accessMode are immutable; restore the previous values, or create a new service'
                      rule: self.accessMode == oldSelf.accessMode && has(self.storageClassName) == has(oldSelf.storageClassName) && (!has(self.storageClassName) || self.storageClassName == oldSelf.storageClassName)
                  retention:
                    default: Retain
                    description: Whether volumes are retained or deleted when the resource is deleted.
                    enum:
                    - Retain
                    - Delete
                    type: string
                type: object
              template:
                default:
                  terminationGracePeriodSeconds: 60
                description: 'The replicas'' pods: a pod template in `metadata` and `spec`, or single settings.'
                properties:
                  affinity:
                    description: Affinity rules of the pods. A `podAntiAffinity` disables the default spread over nodes and zones.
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
                    description: Annotations to add to the pods.
                    type: object
                  clusterAssignsUser:
                    description: |-
                      Whether the cluster assigns the pods' user and group IDs, as `OpenShift` does. The operator
                      then sets no `runAsUser`, `runAsGroup` or `fsGroup`. Cannot be changed.
                    type: boolean
                  imagePullSecrets:
                    description: Secrets for pulling the images.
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
                    description: Labels to add to the pods.
                    type: object
                  metadata:
                    description: Metadata of the pod template.
                    properties:
                      annotations:
                        additionalProperties:
                          type: string
                        description: Annotations to add to the pods.
                        type: object
                      labels:
                        additionalProperties:
                          type: string
                        description: Labels to add to the pods.
                        type: object
                    type: object
                  mixedArchitectures:
                    description: |-
                      Whether the replicas may run on nodes of different architectures. By default, a service that
                      is created with behavior version 7 or later stays on that of its first pod, unless a node
                      selector sets `kubernetes.io/arch`. Setting it to false again has no effect. `byz run` ignores it.
                    type: boolean
                  nodeSelector:
                    additionalProperties:
                      type: string
                    description: Labels that a node must have to run a replica.
                    type: object
                  priorityClassName:
                    description: Priority class of the pods.
                    type: string
                  runtimeClassName:
                    description: Runtime class of the pods.
                    type: string
                  serviceAccountName:
                    description: Service account of the pods. Its token is not mounted in the app container.
                    type: string
                  spec:
                    description: |-
                      A pod spec, as in a Deployment. The app is the container named `app` or, without
                      `spec.app.image`, the first one. `byz run` ignores it.
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  terminationGracePeriodSeconds:
                    default: 60
                    description: Seconds that a pod has to drain requests and close its ledger when it stops.
                    maximum: 3600.0
                    minimum: 10.0
                    type: integer
                  tolerations:
                    description: Tolerations of the pods.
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
                    description: |-
                      Topology spread constraints of the pods. By default, replicas are spread over nodes and
                      zones where possible. With `ScheduleAnyway`, `labelSelector` defaults to the replicas.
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
                x-kubernetes-validations:
                - message: template.clusterAssignsUser is immutable because the user owns the files on the volumes; create a new service
                  rule: (has(self.clusterAssignsUser) && self.clusterAssignsUser) == (has(oldSelf.clusterAssignsUser) && oldSelf.clusterAssignsUser)
              workloadRef:
                description: A Deployment to take over, with its pod template, its Services and the files on its volume.
                properties:
                  kind:
                    default: Deployment
                    description: Kind of the workload.
                    enum:
                    - Deployment
                    type: string
                  name:
                    description: Name of the Deployment, in the service's namespace.
                    maxLength: 253
                    type: string
                    x-kubernetes-validations:
                    - message: it is not a lower-case DNS name; write a DNS name such as `cluster.local` or `bank.example`
                      rule: self.matches('^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?([.][a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?)*$')
                  release:
                    default: false
                    description: |-
                      Set to true to stop the replicas, and return the current data and the Services to the
                      Deployment. Cannot be undone.
                    type: boolean
                  releaseFrom:
                    description: |-
                      Ordinal of the replica whose files are returned. By default, f+1 replicas must have equal
                      files.
                    maximum: 21.0
                    minimum: 0.0
                    type: integer
                required:
                - name
                type: object
                x-kubernetes-validations:
                - message: workloadRef.name is immutable because the data returns to that Deployment; create a new service
                  rule: self.name == oldSelf.name
                - message: workloadRef.release cannot be undone; wait until the Deployment is released, delete the service and its volumes, and create it again
                  rule: self.release || !oldSelf.release
            type: object
            x-kubernetes-validations:
            - message: keyGeneration cannot be decreased because earlier keys were erased; restore the previous value, or increase it
              rule: self.keyGeneration >= oldSelf.keyGeneration
            - message: 'replicas: tolerating f = faultTolerance faulty replicas requires at least 3f+1 replicas; increase replicas, omit it, or lower faultTolerance'
              rule: '!has(self.replicas) || self.replicas >= 3 * self.faultTolerance + 1'
            - message: 'replicas: a service that tolerates no fault has one replica; omit replicas, or increase faultTolerance'
              rule: self.faultTolerance > 0 || !has(self.replicas) || self.replicas == 1
            - message: faultTolerance cannot be lowered to 0 because the one replica that stays may lack part of the log; create a new service
              rule: self.faultTolerance > 0 || oldSelf.faultTolerance == 0
            - message: 'consensus.replyQuorum: a proof needs at least 2f+1 signers to be safe, and at most n-f so that f faulty replicas cannot block responses; choose from that range, or omit it'
              rule: '!has(self.consensus) || !has(self.consensus.replyQuorum) || (self.consensus.replyQuorum >= 2 * self.faultTolerance + 1 && self.consensus.replyQuorum <= (has(self.replicas) ? self.replicas : 3 * self.faultTolerance + 1) - self.faultTolerance)'
            - message: 'overrides: replicas are numbered from 0 to n-1; use an ordinal in that range'
              rule: '!has(self.overrides) || self.overrides.all(o, o.ordinal < (has(self.replicas) ? self.replicas : 3 * self.faultTolerance + 1))'
            - message: 'overrides: an incarnation cannot be decreased because earlier volumes were abandoned; restore the previous value, or increase it'
              rule: '!has(oldSelf.overrides) || oldSelf.overrides.all(o, o.incarnation <= 1 || o.ordinal >= (has(self.replicas) ? self.replicas : 3 * self.faultTolerance + 1) || (has(self.overrides) && self.overrides.exists(m, m.ordinal == o.ordinal && m.incarnation >= o.incarnation)))'
            - message: 'consensus.replyQuorum: with app.readOnlyPaths, a proof needs more than (n+f)/2 signers, or a read could miss a finished write; omit it, or remove app.readOnlyPaths'
              rule: '!has(self.app.readOnlyPaths) || size(self.app.readOnlyPaths) == 0 || (has(self.app.readers) && self.app.readers > 0) || !has(self.consensus) || !has(self.consensus.replyQuorum) || 2 * self.consensus.replyQuorum > (has(self.replicas) ? self.replicas : 3 * self.faultTolerance + 1) + self.faultTolerance'
            - message: 'app.command: the launcher replaces the image''s entrypoint and must know what to start; set app.command to the image''s ENTRYPOINT, and app.args to its CMD'
              rule: (self.app.state.type != 'Directory' && !(has(self.app.launcher) && self.app.launcher)) || (has(self.app.command) && size(self.app.command) > 0) || has(self.workloadRef) || has(self.template.spec)
            - message: 'app.image: the app needs an image; set it, or supply a pod template with template.spec or workloadRef'
              rule: has(self.app.image) || has(self.workloadRef) || has(self.template.spec)
            - message: 'template.spec: with workloadRef, the pod template is that of the Deployment; remove one of the two'
              rule: '!has(self.workloadRef) || !has(self.template.spec)'
            - message: 'members: a replica that runs elsewhere cannot have an override; remove it from overrides'
              rule: '!has(self.members) || !has(self.overrides) || self.members.all(m, self.overrides.all(o, o.ordinal != m.ordinal))'
            - message: 'members: at least one replica must run here; list only the replicas that run elsewhere'
              rule: '!has(self.members) || size(self.members) < 3 * self.faultTolerance + 1 || !self.members.exists(last, last.ordinal + 1 == (has(self.replicas) ? self.replicas : 3 * self.faultTolerance + 1) && size(self.members.filter(m, m.ordinal < last.ordinal)) == last.ordinal)'
            - message: 'storage.ledger.history: a public ledger serves every entry from the first; remove it, or create a service without http.publicLedger'
              rule: '!has(self.storage.ledger.history) || self.storage.ledger.history == ''Keep'' || !has(self.http.publicLedger) || !self.http.publicLedger'
            - message: 'outbound.direct: only the preloaded library can block connections; set `app.determinism: Provided`, or remove the field'
              rule: '!has(self.outbound) || !has(self.outbound.direct) || self.outbound.direct == ''Allow'' || !has(self.app) || (has(self.app.determinism) ? self.app.determinism == ''Provided'' : self.app.state.type in [''Memory'', ''Directory''])'
            - message: 'outbound.replays: only the preloaded library can block connections; set `app.determinism: Provided`, or choose Allow'
              rule: '!has(self.outbound) || !has(self.outbound.replays) || self.outbound.replays == ''Allow'' || !has(self.app) || (has(self.app.determinism) ? self.app.determinism == ''Provided'' : self.app.state.type in [''Memory'', ''Directory''])'
            - message: 'outbound.replays: a blocked replay that is only reported can lose acknowledged writes; remove `app.state.replay: Report`, or choose Allow'
              rule: '!has(self.outbound) || !has(self.outbound.replays) || self.outbound.replays == ''Allow'' || !has(self.app) || !has(self.app.state.replay) || self.app.state.replay == ''Strict'''
            - message: 'outbound.relay: the members in other clusters need a relay that all of them trust; deploy one as in examples/kubernetes/relay.yaml, and set its address and publicKey'
              rule: '!has(self.outbound) || !has(self.outbound.upstreams) || has(self.outbound.relay) || size(self.outbound.upstreams) == 0 || !has(self.members) || size(self.members) == 0'
            - message: 'outbound.upstreams: the app''s environment also sets the variable of an upstream; remove it there: the app must call the upstream''s port, and not its url'
              rule: '!has(self.outbound) || !has(self.outbound.upstreams) || self.outbound.upstreams.all(u, (!has(self.app.env) || self.app.env.all(v, v.name != u.env)) && (!has(self.overrides) || self.overrides.all(o, !has(o.env) || o.env.all(v, v.name != u.env))))'
            - message: 'outbound.upstreams: a Durable app cannot make outcalls; remove them and call from a worker, or use another state type'
              rule: '!has(self.outbound) || !has(self.outbound.upstreams) || size(self.outbound.upstreams) == 0 || self.app.state.type != ''Durable'''
            - message: 'networkPolicy.gateway: without a network policy, nothing closes the gateway; remove it, or set networkPolicy.enabled to true'
              rule: self.networkPolicy.enabled || !has(self.networkPolicy.gateway) || self.networkPolicy.gateway != 'Closed'
            - message: 'app.port: the sidecar takes the app''s outcalls on this port; use another port, such as 8080'
              rule: '!has(self.outbound) || !has(self.outbound.upstreams) || self.app.port < 14100 || self.app.port >= 14100 + size(self.outbound.upstreams)'
            - message: 'purge: a ticket is good for one operation; remove it, or remove exec'
              rule: '!has(self.exec) || !has(self.purge)'
            - message: 'exec, purge: only the data of a Directory app can be changed by a command, or purged; remove the field'
              rule: (!has(self.exec) && !has(self.purge)) || self.app.state.type == 'Directory'
          status:
            default:
              observedGeneration: -1
            description: Observed state of the service, written by the operator.
            properties:
              adoption:
                description: Progress of the adoption or the release of the Deployment in `spec.workloadRef`.
                enum:
                - Stopping
                - Reading
                - Starting
                - Adopted
                - Pausing
                - Copying
                - Returning
                - Released
                type: string
              app:
                default:
                  desiredRevision: ''
                  revision: ''
                description: Running and desired versions of the app.
                properties:
                  desiredRevision:
                    default: ''
                    description: Short digest of the app version in the spec.
                    type: string
                  directConnections:
                    description: |-
                      Where the app has connected to while its library predates `spec.outbound.direct`. Unless that
                      field is set, they hold back a switch by snapshot, after which they would be refused.
                    items:
                      type: string
                    maxItems: 16
                    type: array
                  previousVersion:
                    description: Label of the version before the latest switch. Its volumes are kept.
                    type: string
                  revision:
                    default: ''
                    description: |-
                      Short digest of the last app version assigned to all replicas without an override. Empty
                      until a replica has been ready.
                    type: string
                  switch:
                    description: The latest attempt to switch the app.
                    properties:
                      configuration:
                        default: 0
                        description: Number of the configuration in which the attempt began.
                        minimum: 0.0
                        type: integer
                      detail:
                        description: Why the new version failed.
                        type: string
                      from:
                        default: ''
                        description: Label of the version that served when the attempt began.
                        type: string
                      generation:
                        default: 0
                        description: Generation of the spec. A refused switch is tried again when it changes.
                        format: int64
                        type: integer
                      since:
                        default: 0
                        description: When the stage began, in seconds since the Unix epoch.
                        format: int64
                        type: integer
                      stage:
                        default: Refused
                        description: |-
                          `Preparing`: the old version takes a snapshot. `Testing`: one replica tries the new version.
                          `Pausing`: the members order the pause. `Loading`: all replicas start the new version.
                          `Switched` and `Refused` are the outcomes.
                        enum:
                        - Preparing
                        - Testing
                        - Pausing
                        - Loading
                        - Switched
                        - Refused
                        type: string
                      trial:
                        default: 0
                        description: |-
                          Ordinal of the replica that tries the new version first. A single provider has no trial, and
                          names replica 1.
                        minimum: 0.0
                        type: integer
                      version:
                        default: ''
                        description: Label of the new version, which is unique to this attempt.
                        type: string
                      wanted:
                        default: ''
                        description: Short digest of the app versions that the spec asked for.
                        type: string
                    type: object
                  switchSequence:
                    description: Last sequence before the latest pause for a switch.
                    minimum: 0.0
                    type: integer
                type: object
              behavior:
                description: Version of the service's HTTP rules, as reported by at least f+1 replicas.
                minimum: 0.0
                type: integer
              change:
                description: The reconfiguration that is under way, or the result of the last one, for display.
                type: string
              checkedAt:
                description: When the operator last found this status to be true. It renews the time about once a minute; after two, the status is stale.
                format: date-time
                type: string
              conditions:
                description: |-
                  The conditions `Ready`, `QuorumAvailable`, `Progressing`, `Degraded`, `KeysPinned`,
                  `RepliesAgree`, `FaultsIndependent` and `LedgerBounded`, `DirectoriesAgree` with
                  `Directory` state, `SelfContained` with `Provided` determinism, and `RelayReady` with the
                  operator's relay. `Reconciling` and
                  `Stalled` are present only while they are true, and `Restartable`, `ReplaysIsolated`,
                  `GatewayChosen`, `FieldsCurrent`, `SidecarsCurrent` and `BehaviorCurrent` only while they are
                  false. Between the switches of a `Directory` app, the message of `Ticket` is the ticket for
                  `spec.exec` or `spec.purge`.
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
              configuration:
                description: The current configuration, as reported by at least f+1 replicas, and its successor.
                properties:
                  awaitedKeys:
                    description: Replicas that are to join and have not enrolled their keys.
                    items:
                      minimum: 0.0
                      type: integer
                    type: array
                  awaitedNextKeys:
                    description: Members that have not enrolled their keys for a rotation.
                    items:
                      minimum: 0.0
                      type: integer
                    type: array
                  leaving:
                    description: Removed replicas whose pods or volumes are not deleted yet.
                    items:
                      minimum: 0.0
                      type: integer
                    type: array
                  number:
                    default: 0
                    description: Number of reconfigurations so far.
                    minimum: 0.0
                    type: integer
                  since:
                    default: 0
                    description: When the operator learned of this configuration, in seconds since the Unix epoch.
                    format: int64
                    type: integer
                  successor:
                    description: The next configuration, which the sidecars fetch from the operator.
                    properties:
                      approved:
                        default: false
                        description: Whether the members are to approve the successor. Otherwise they only prepare for it.
                        type: boolean
                      keyGeneration:
                        description: The `keyGeneration` to which the successor rotates the keys.
                        minimum: 0.0
                        type: integer
                      text:
                        default: ''
                        description: Text of the configuration.
                        type: string
                    type: object
                  text:
                    default: ''
                    description: Text of the configuration.
                    type: string
                type: object
              faultTolerance:
                default: 0
                description: Number of faulty replicas that the service tolerates (f).
                minimum: 0.0
                type: integer
              faultsLeft:
                default: 0
                description: Number of further replicas that may fail without exceeding f.
                minimum: 0.0
                type: integer
              gateway:
                description: Whom the service's network policy admits to the gateway.
                enum:
                - Open
                - Closed
                - Unmanaged
                type: string
              keyGeneration:
                description: The `keyGeneration` that the members' keys have.
                minimum: 0.0
                type: integer
              localMembers:
                description: 'With `spec.members`: the replicas that run here, to be copied into `spec.members` elsewhere.'
                items:
                  description: A replica of this cluster, in the form of an element of `spec.members`.
                  properties:
                    address:
                      default: ''
                      description: |-
                        Address of the replica's Service `NAME-I-peer`: that of the load balancer, or else its name inside the
                        cluster.
                      type: string
                    fingerprint:
                      additionalProperties:
                        type: string
                      description: Digests of the secret and the settings that the replica's sidecar runs with.
                      type: object
                    incarnation:
                      default: 0
                      description: Incarnation that the keys belong to.
                      minimum: 0.0
                      type: integer
                    keys:
                      additionalProperties:
                        type: string
                      description: |-
                        The replica's public keys `vote`, `cosigner` and `link`. During a replacement or a rotation, they are
                        the new ones.
                      type: object
                    ordinal:
                      default: 0
                      description: Ordinal of the replica.
                      minimum: 0.0
                      type: integer
                  type: object
                maxItems: 22
                type: array
              members:
                description: State of each replica.
                items:
                  description: State of one replica.
                  properties:
                    appRevision:
                      description: Short digest of the app version assigned to the replica.
                      type: string
                    incarnation:
                      default: 0
                      description: Incarnation of the ledger volume, starting at 1.
                      minimum: 0.0
                      type: integer
                    message:
                      default: ''
                      description: Cause of the state, and what to do about it.
                      type: string
                    node:
                      description: Node that runs the pod.
                      type: string
                    ordinal:
                      default: 0
                      description: Ordinal of the replica, starting at 0.
                      minimum: 0.0
                      type: integer
                    pod:
                      description: Name of the replica's pod.
                      type: string
                    publicKey:
                      description: Pinned public vote key, in base64.
                      maxLength: 64
                      type: string
                    remote:
                      description: Whether the replica runs elsewhere. Its state is then what the local sidecars observe.
                      type: boolean
                    state:
                      default: Pending
                      description: |-
                        `Pending`: not a member yet. `Enrolled`: waiting for the other replicas to enrol.
                        `Active`: healthy. `CatchingUp`: fetching missed requests. `Rebuilding`: restoring the app's
                        state. `Diverged`: the app's responses differ from the certified ones. `Convicted`: signed
                        conflicting messages. `Down`: not running or unreachable.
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
                description: The membership, which lists the replicas' public keys. Set once all replicas have enrolled.
                properties:
                  digest:
                    default: ''
                    description: SHA-256 of the current membership, in hexadecimal.
                    type: string
                  epoch:
                    default: 0
                    description: Number of the membership, starting at 0.
                    minimum: 0.0
                    type: integer
                  genesis:
                    default: ''
                    description: SHA-256 of the first membership, in hexadecimal.
                    type: string
                type: object
              observedGeneration:
                description: Generation of the spec that this status describes; -1 until the operator has seen the service.
                format: int64
                type: integer
              phase:
                description: Summary of the conditions for display. Programs should read `conditions`.
                enum:
                - Enrolling
                - Ready
                - Updating
                - Degraded
                - Unavailable
                - Paused
                type: string
              primary:
                description: Ordinal of the primary in the current view.
                minimum: 0.0
                type: integer
              quorum:
                default: 0
                description: Number of replicas needed to order a request.
                minimum: 0.0
                type: integer
              readyReplicas:
                default: 0
                description: Number of replicas that are ready to receive requests.
                minimum: 0.0
                type: integer
              replacing:
                description: The replica whose pod is being replaced, if any.
                properties:
                  ordinal:
                    default: 0
                    description: Ordinal of the replica.
                    minimum: 0.0
                    type: integer
                  pods:
                    description: UIDs of the pods selected for deletion.
                    items:
                      type: string
                    type: array
                  restart:
                    description: Whether the pod restarts with the same revision. If so, a timeout does not cause a rollback.
                    type: boolean
                  revision:
                    default: ''
                    description: Revision that the new pod must run.
                    type: string
                  started:
                    default: 0
                    description: When the replacement started, in seconds since the Unix epoch.
                    format: int64
                    type: integer
                  wasDown:
                    default: false
                    description: Whether the replica was already down. If so, a timeout does not cause a rollback.
                    type: boolean
                type: object
              replicas:
                default: 0
                description: Number of replicas in the current membership (n).
                minimum: 0.0
                type: integer
              replyQuorum:
                default: 0
                description: Number of replicas that must sign a proof.
                minimum: 0.0
                type: integer
              sidecarImage:
                default: ''
                description: Desired sidecar image.
                type: string
              upgrade:
                description: Whether the pods have been upgraded to the operator's release.
                properties:
                  blockedBy:
                    description: The service on which the release failed, as `NAMESPACE/NAME`.
                    type: string
                  inputs:
                    description: |-
                      Short digest of what the user had asked for when the upgrade was queued. If that changes,
                      the service leaves the queue and is upgraded at once.
                    type: string
                  release:
                    default: ''
                    description: Short digest of the operator's version, name and default sidecar image.
                    type: string
                  stage:
                    default: Current
                    description: |-
                      `Current`: the release holds nothing back. `Waiting`: the pods keep their revisions until it
                      is the service's turn. `Blocked`: they keep them because the release failed on another service.
                      `Running`: the pods are being replaced. `Failed`: a new pod did not become ready.
                    enum:
                    - Current
                    - Waiting
                    - Blocked
                    - Running
                    - Failed
                    type: string
                  started:
                    description: When the service's turn began, in seconds since the Unix epoch.
                    format: int64
                    type: integer
                type: object
              view:
                description: Current view, as reported by at least f+1 replicas.
                minimum: 0.0
                type: integer
            type: object
        required:
        - spec
        title: ByzantineService
        type: object
        x-kubernetes-validations:
        - message: metadata.name must have 1 to 40 characters from a-z, 0-9 and -, start with a letter and end with a letter or digit
          rule: self.metadata.name.matches('^[a-z]([-a-z0-9]{0,38}[a-z0-9])?$')
        - message: 'status.members: a pinned public key cannot be removed or changed within an epoch'
          rule: '!has(oldSelf.status) || !has(oldSelf.status.members) || (has(self.status) && has(self.status.membership) && self.status.membership.epoch > (has(oldSelf.status.membership) ? oldSelf.status.membership.epoch : -1)) || oldSelf.status.members.all(o, !has(o.publicKey) || (has(self.status) && has(self.status.members) && self.status.members.exists(m, m.ordinal == o.ordinal && has(m.publicKey) && (m.publicKey == o.publicKey || m.incarnation > o.incarnation))))'
        - message: 'members: a replica cannot move into or out of this cluster; list exactly the remote replicas of status.members, and any that are to be added'
          rule: '!has(self.status) || !has(self.status.members) || self.status.members.all(s, (has(s.remote) && s.remote) == (has(self.spec.members) && self.spec.members.exists(m, m.ordinal == s.ordinal)))'
    served: true
    storage: true
    subresources:
      status: {}
