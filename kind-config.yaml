# Four nodes that all take pods, one for each replica. `cargo xtask demo kind` and
# `cargo xtask kind up` create it.
kind: Cluster
apiVersion: kind.x-k8s.io/v1alpha4
name: byzantine
nodes:
  - role: control-plane
    kubeadmConfigPatches:
      - |
        kind: InitConfiguration
        nodeRegistration: {taints: []}
  - role: worker
  - role: worker
  - role: worker
