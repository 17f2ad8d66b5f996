# -- Namespaces to watch, each through its own Role. If empty, the operator watches all namespaces
# through a ClusterRole.
watchNamespaces: []
# -- Name of the chart's objects, including the operator's Service. Defaults to byzantine-operator.
# Changing it starts a rollout of every service, because sidecars enrol at that name.
nameOverride: ""
# -- DNS domain of the cluster.
clusterDomain: cluster.local
# -- Pull secrets for the operator and for `helm test`. For the pods of services, see
# sidecar.imagePullSecrets.
imagePullSecrets: []
# -- Labels added to the chart's objects.
commonLabels: {}

crds:
  # -- Install and upgrade the ByzantineService CRD with the chart.
  enabled: true
  # -- Keep the CRD, and therefore every ByzantineService, when the chart is uninstalled.
  keep: true

image:
  # -- Repository of the operator image.
  repository: registry.invalid/byzantine/operator
  # -- Image tag. Defaults to the chart's appVersion.
  tag: ""
  # -- Image digest (sha256:…). Takes precedence over the tag.
  digest: ""
  # -- Image pull policy: IfNotPresent, Always or Never.
  pullPolicy: IfNotPresent

sidecar:
  # -- Pull secrets added to the pods of every service. Each must exist in the service's namespace.
  # A pod that has pull secrets no longer inherits those of its ServiceAccount. Changing the list
  # upgrades every service.
  imagePullSecrets: []
  # -- Sidecar image for services that do not set spec.sidecar.image. Changing it upgrades those
  # services; see `upgrades`.
  image:
    # -- Repository of the sidecar image.
    repository: registry.invalid/byzantine/sidecar
    # -- Image tag. Defaults to the chart's appVersion.
    tag: ""
    # -- Image digest (sha256:…). Takes precedence over the tag.
    digest: ""

relay:
  # -- Image of the byz CLI, for the relay of a service that has upstreams and no spec.outbound.relay.
  # Its pod gets sidecar.imagePullSecrets. Services get another image in turn, as set in upgrades.
  image:
    # -- Repository of the byz image.
    repository: registry.invalid/byzantine/byz
    # -- Image tag. Defaults to the chart's appVersion.
    tag: ""
    # -- Image digest (sha256:…). Takes precedence over the tag.
    digest: ""

upgrades:
  # -- How services get the pods of a new chart release. Automatic upgrades them in turn. With Manual,
  # each keeps its pods until it is restarted or its spec is edited.
  mode: Automatic
  # -- Number of services that are upgraded at a time.
  maxConcurrent: 1
  # -- Minutes after which the next service no longer waits for a slow one.
  turnMinutes: 30

# -- Log level of the operator: trace, debug, info, warn or error.
logLevel: info
# -- Log format of the operator: json or text.
logFormat: json

# -- Resources of the operator container. There is no CPU limit, because throttling would delay
# enrolment and reconciliation.
resources:
  requests: {cpu: 50m, memory: 64Mi}
  limits: {memory: 256Mi}

# -- Set this if the cluster assigns user and group IDs, as OpenShift does. The chart's pods and the
# service of `helm test` then name none.
clusterAssignsUser: false
# -- Pod security context. The default meets the restricted Pod Security Standard.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  seccompProfile: {type: RuntimeDefault}
# -- Container security context. The default meets the restricted Pod Security Standard.
containerSecurityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}

serviceAccount:
  # -- Create the operator's ServiceAccount.
  create: true
  # -- Name of the ServiceAccount. It must already exist if `create` is false.
  name: byzantine-operator
  # -- Annotations on the ServiceAccount.
  annotations: {}
rbac:
  # -- Create the RBAC roles and bindings. If false, grant the same permissions yourself.
  create: true
  # -- Let the built-in role view read ByzantineServices, and edit and admin change them.
  aggregate: true

# -- Annotations on the operator's pod.
podAnnotations: {}
# -- Labels on the operator's pod.
podLabels: {}
# -- Node selector of the operator's pod.
nodeSelector: {}
# -- Tolerations of the operator's pod. It leaves an unready or unreachable node after 5 s, unless you list that taint.
tolerations: []
# -- Affinity of the operator's pod.
affinity: {}
# -- Priority class of the operator's pod, for example system-cluster-critical.
priorityClassName: ""
# -- Termination grace period of the operator's pod, in seconds.
terminationGracePeriodSeconds: 15

metrics:
  # -- Add prometheus.io/scrape annotations to the operator's pod.
  annotations: true

podMonitor:
  # -- Create PodMonitors for the operator and all sidecars. Requires prometheus-operator, and the
  # label byzantine.dev/monitoring=true on the namespace in which Prometheus runs.
  enabled: false
  # -- Scrape interval.
  interval: 30s
  # -- Labels by which Prometheus selects the PodMonitors.
  labels: {}
prometheusRule:
  # -- Create a PrometheusRule with the alerts in docs/runbook.md. Requires prometheus-operator.
  enabled: false
  # -- Labels by which Prometheus selects the PrometheusRule.
  labels: {}
dashboard:
  # -- Create a ConfigMap with the Grafana dashboard, for Grafana's dashboard sidecar.
  enabled: false
  # -- Labels by which Grafana selects the ConfigMap.
  labels: {grafana_dashboard: "1"}
  # -- Annotations on the ConfigMap, for example to choose a folder.
  annotations: {}

# `helm test` creates a service with four replicas, sends it a request and verifies the proof.
test:
  # -- Include the test.
  enabled: true
  # -- Image of the wallet example, which the test runs.
  appImage: registry.invalid/byzantine/wallet:dev
  # -- Image of the byz CLI, which sends the request.
  byzImage: registry.invalid/byzantine/byz:dev
