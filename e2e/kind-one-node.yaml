# The cluster of the e2e tests, most of which need a single node:
#   cargo xtask kind up --one-node
kind: Cluster
apiVersion: kind.x-k8s.io/v1alpha4
name: byzantine
nodes:
  - role: control-plane
