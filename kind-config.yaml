# A single-node cluster for the examples and the end-to-end tests:
#   cargo xtask kind up && cargo xtask kind load
kind: Cluster
apiVersion: kind.x-k8s.io/v1alpha4
name: byzantine
nodes:
  - role: control-plane
