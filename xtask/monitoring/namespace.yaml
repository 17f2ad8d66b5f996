apiVersion: v1
kind: Namespace
metadata:
  name: byzantine-monitoring
  labels:
    # Each service's NetworkPolicy admits namespaces with this label to its metrics.
    byzantine.dev/monitoring: "true"
    pod-security.kubernetes.io/enforce: restricted
