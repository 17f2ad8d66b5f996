{{/* The one name of all objects, given to the operator, too: sidecars find it by that. */}}
{{- define "byzantine-operator.name" -}}
{{ .Values.nameOverride | default "byzantine-operator" }}
{{- end }}

{{- define "byzantine-operator.selectorLabels" -}}
app.kubernetes.io/name: {{ include "byzantine-operator.name" . }}
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{- define "byzantine-operator.labels" -}}
{{ include "byzantine-operator.selectorLabels" . }}
app.kubernetes.io/component: operator
app.kubernetes.io/part-of: byzantine
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" }}
{{- with .Values.commonLabels }}
{{ toYaml . }}
{{- end }}
{{- end }}

{{/* repository:tag or repository@digest; takes a list of an image's values and the chart's version. */}}
{{- define "byzantine-operator.image" -}}
{{- $image := index . 0 -}}
{{- if $image.digest -}}
{{ $image.repository }}@{{ $image.digest }}
{{- else -}}
{{ $image.repository }}:{{ $image.tag | default (index . 1) }}
{{- end -}}
{{- end }}

{{/* What the operator may do with a service's objects; in a ClusterRole, or in a Role of each namespace. */}}
{{- define "byzantine-operator.serviceRules" -}}
# Read the resources and report their status.
- apiGroups: [byzantine.dev]
  resources: [byzantineservices]
  verbs: [get, list, watch]
- apiGroups: [byzantine.dev]
  resources: [byzantineservices/status]
  verbs: [get, patch]
- apiGroups: [byzantine.dev]
  resources: [byzantineservices/finalizers]
  verbs: [update]
# Create and reconcile a service's objects, and delete those of removed replicas.
- apiGroups: [""]
  resources: [persistentvolumeclaims, services]
  verbs: [get, list, watch, create, patch, delete]
- apiGroups: [""]
  resources: [configmaps]
  verbs: [get, list, watch, create, patch, update, delete]
# Create each service's randomness Secret. The operator never reads it.
- apiGroups: [""]
  resources: [secrets]
  verbs: [create]
- apiGroups: [apps]
  resources: [statefulsets]
  verbs: [get, list, watch, create, patch, delete]
# Read the Deployment that spec.workloadRef names, and scale it.
- apiGroups: [apps]
  resources: [deployments]
  verbs: [get, patch]
- apiGroups: [policy]
  resources: [poddisruptionbudgets]
  verbs: [get, list, watch, create, patch]
- apiGroups: [networking.k8s.io]
  resources: [networkpolicies]
  verbs: [get, list, watch, create, patch, delete]
# Store each replica's revisions, and delete unused ones.
- apiGroups: [apps]
  resources: [controllerrevisions]
  verbs: [get, list, watch, create, patch, delete]
# A rollout deletes one pod at a time, and its StatefulSet recreates it.
- apiGroups: [""]
  resources: [pods]
  verbs: [get, list, watch, delete]
- apiGroups: [events.k8s.io]
  resources: [events]
  verbs: [create, patch]
{{- end }}

{{/* What has no namespace. */}}
{{- define "byzantine-operator.clusterRules" -}}
# Authenticate sidecars that enrol.
- apiGroups: [authentication.k8s.io]
  resources: [tokenreviews]
  verbs: [create]
# Check whether replicas share a zone, and choose the architecture of a new service.
- apiGroups: [""]
  resources: [nodes]
  verbs: [get, list]
{{- end }}

{{/* The security context of the chart's pods. */}}
{{- define "byzantine-operator.podSecurityContext" -}}
{{- if .Values.clusterAssignsUser }}
{{- toYaml (omit (.Values.podSecurityContext | default dict) "runAsUser" "runAsGroup" "fsGroup") }}
{{- else }}
{{- toYaml .Values.podSecurityContext }}
{{- end }}
{{- end }}
