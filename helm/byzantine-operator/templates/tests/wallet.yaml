{{- if .Values.test.enabled }}
{{- $namespace := first .Values.watchNamespaces | default .Release.Namespace }}
{{- $pullSecrets := concat (.Values.imagePullSecrets | default list) (.Values.sidecar.imagePullSecrets | default list) | uniq }}
# A temporary service with four replicas. Its volumes are deleted with it.
apiVersion: byzantine.dev/v1alpha1
kind: ByzantineService
metadata:
  name: helm-test
  namespace: {{ $namespace }}
  labels:
    {{- include "byzantine-operator.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: test
    helm.sh/hook-weight: "0"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  app:
    image: {{ .Values.test.appImage }}
    state: {type: Durable, appliedPath: /byzantine/applied, mountPath: /data}
  storage: {retention: Delete}
  networkPolicy: {gateway: Open}
  {{- if or $pullSecrets .Values.clusterAssignsUser }}
  template:
    {{- if .Values.clusterAssignsUser }}
    clusterAssignsUser: true
    {{- end }}
    {{- with $pullSecrets }}
    imagePullSecrets:
      {{- toYaml . | nindent 6 }}
    {{- end }}
  {{- end }}
---
# Sends a request and verifies the proof. The pod starts once the ConfigMap with the policy exists,
# and restarts until the request succeeds.
apiVersion: v1
kind: Pod
metadata:
  name: {{ include "byzantine-operator.name" . }}-test
  namespace: {{ $namespace }}
  labels:
    app.kubernetes.io/name: {{ include "byzantine-operator.name" . }}-test
    app.kubernetes.io/managed-by: {{ .Release.Service }}
  annotations:
    helm.sh/hook: test
    helm.sh/hook-weight: "1"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  restartPolicy: OnFailure
  automountServiceAccountToken: false
  enableServiceLinks: false
  {{- with $pullSecrets }}
  imagePullSecrets:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  securityContext:
    {{- include "byzantine-operator.podSecurityContext" . | nindent 4 }}
  containers:
    - name: call
      image: {{ .Values.test.byzImage }}
      args:
        - call
        - POST
        - http://helm-test.{{ $namespace }}.svc/accounts
        - --body
        - '{"owner":"ada","opening":100}'
        - --policy
        - /etc/byzantine/policy
        - --key
        - helm-test
      securityContext:
        {{- toYaml .Values.containerSecurityContext | nindent 8 }}
      volumeMounts:
        - {name: membership, mountPath: /etc/byzantine, readOnly: true}
  volumes:
    - name: membership
      configMap: {name: helm-test-epoch-0}
{{- end }}
