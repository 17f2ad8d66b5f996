apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ include "byzantine-operator.name" . }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "byzantine-operator.labels" . | nindent 4 }}
spec:
  # One instance is enough, because services run without the operator. A stale instance on a lost
  # node is harmless, because writes have preconditions.
  replicas: 1
  # Recreate would wait for ever for a pod on a dead node.
  strategy: {type: RollingUpdate, rollingUpdate: {maxSurge: 0, maxUnavailable: 1}}
  revisionHistoryLimit: 3
  selector:
    matchLabels:
      {{- include "byzantine-operator.selectorLabels" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "byzantine-operator.labels" . | nindent 8 }}
        {{- with .Values.podLabels }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      annotations:
        kubectl.kubernetes.io/default-container: operator
        {{- if .Values.metrics.annotations }}
        prometheus.io/scrape: "true"
        prometheus.io/port: "8080"
        prometheus.io/path: /metrics
        {{- end }}
        {{- with .Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      serviceAccountName: {{ .Values.serviceAccount.name }}
      automountServiceAccountToken: true
      enableServiceLinks: false
      terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds }}
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ . }}
      {{- end }}
      {{- with .Values.imagePullSecrets }}
      imagePullSecrets:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      securityContext:
        {{- include "byzantine-operator.podSecurityContext" . | nindent 8 }}
      containers:
        - name: operator
          image: {{ include "byzantine-operator.image" (list .Values.image .Chart.AppVersion) }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          env:
            - name: POD_NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - {name: OPERATOR_NAME, value: {{ include "byzantine-operator.name" . }}}
            - {name: WATCH_NAMESPACES, value: {{ uniq .Values.watchNamespaces | join "," | quote }}}
            - {name: SIDECAR_IMAGE, value: {{ include "byzantine-operator.image" (list .Values.sidecar.image .Chart.AppVersion) | quote }}}
            {{- with (.Values.relay).image }}
            - {name: RELAY_IMAGE, value: {{ include "byzantine-operator.image" (list . $.Chart.AppVersion) | quote }}}
            {{- end }}
            {{- $pullSecrets := list }}
            {{- range .Values.sidecar.imagePullSecrets }}
            {{- $pullSecrets = append $pullSecrets .name }}
            {{- end }}
            - {name: SIDECAR_PULL_SECRETS, value: {{ join "," $pullSecrets | quote }}}
            {{- with .Values.upgrades }}
            - {name: UPGRADE_MODE, value: {{ .mode | quote }}}
            - {name: UPGRADE_MAX_CONCURRENT, value: {{ .maxConcurrent | quote }}}
            - {name: UPGRADE_TURN_MINUTES, value: {{ .turnMinutes | quote }}}
            {{- end }}
            - {name: CLUSTER_DOMAIN, value: {{ .Values.clusterDomain | quote }}}
            - {name: LOG_LEVEL, value: {{ .Values.logLevel | quote }}}
            - {name: LOG_FORMAT, value: {{ .Values.logFormat | quote }}}
          ports:
            - {name: metrics, containerPort: 8080}
            - {name: enrolment, containerPort: 8443}
          startupProbe:
            httpGet: {path: /healthz, port: 8080}
            periodSeconds: 1
            timeoutSeconds: 5
            failureThreshold: 60
          livenessProbe:
            httpGet: {path: /healthz, port: 8080}
            timeoutSeconds: 5
          readinessProbe:
            httpGet: {path: /readyz, port: 8080}
            periodSeconds: 2
            timeoutSeconds: 5
          resources:
            {{- toYaml .Values.resources | nindent 12 }}
          securityContext:
            {{- toYaml .Values.containerSecurityContext | nindent 12 }}
      {{- with .Values.nodeSelector }}
      nodeSelector:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      tolerations:
        {{- with .Values.tolerations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
        {{- /* Kubernetes would otherwise leave the pod on a dead node for five minutes. */}}
        {{- range $key := list "node.kubernetes.io/not-ready" "node.kubernetes.io/unreachable" }}
        {{- $given := false }}
        {{- range $.Values.tolerations }}
        {{- if eq (.key | default "") $key }}{{ $given = true }}{{ end }}
        {{- end }}
        {{- if not $given }}
        - {key: {{ $key }}, operator: Exists, effect: NoExecute, tolerationSeconds: 5}
        {{- end }}
        {{- end }}
      {{- with .Values.affinity }}
      affinity:
        {{- toYaml . | nindent 8 }}
      {{- end }}
