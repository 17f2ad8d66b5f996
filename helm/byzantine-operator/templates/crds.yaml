{{- if .Values.crds.enabled }}
{{- /* The file is what `crdgen` wrote. It stays text: as numbers of Go its integers would become floats. */}}
{{- $labels := include "byzantine-operator.labels" . | indent 4 }}
{{- $keep := ternary "  annotations:\n    helm.sh/resource-policy: keep\n" "" .Values.crds.keep }}
{{- $metadata := printf "\nmetadata:\n%s  labels:\n%s\n" $keep $labels }}
{{- $definition := .Files.Get "files/crds/byzantineservices.byzantine.dev.yaml" | replace "\r\n" "\n" }}
{{- /* Without the annotation, `helm uninstall` would delete every service. */}}
{{- if not (contains "\nmetadata:\n" $definition) }}
{{- fail "files/crds has no definition; in a clone it is a symbolic link, so clone again in WSL or with `git clone --config core.symlinks=true`" }}
{{- end }}
{{ $definition | replace "\nmetadata:\n" $metadata }}
{{- end }}
