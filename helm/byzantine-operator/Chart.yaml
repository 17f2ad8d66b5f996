apiVersion: v2
name: byzantine-operator
description: Kubernetes operator that replicates HTTP services with PBFT and client-verifiable proofs
type: application
version: 0.5.0
# The default image tag. `cargo xtask images` builds `dev`; `cargo xtask release` sets the version.
appVersion: dev
# Native sidecar containers are enabled by default since 1.29.
kubeVersion: ">= 1.29.0-0"
home: https://byzantine.dev
sources:
  - https://byzantine.dev/source
keywords: [byzantine-fault-tolerance, consensus, pbft, operator, sidecar, transparency]
maintainers:
  - name: The Byzantine authors
annotations:
  artifacthub.io/license: Apache-2.0
  artifacthub.io/operator: "true"
  artifacthub.io/operatorCapabilities: Seamless Upgrades
  artifacthub.io/crds: |
    - kind: ByzantineService
      version: v1alpha1
      name: byzantineservices.byzantine.dev
      displayName: Byzantine service
      description: An HTTP service on 3f+1 replicas that tolerates f crashed or malicious ones
  artifacthub.io/crdsExamples: |
    - apiVersion: byzantine.dev/v1alpha1
      kind: ByzantineService
      metadata: {name: wallet}
      spec:
        app:
          image: registry.invalid/byzantine/wallet:dev
          state: {type: Durable, appliedPath: /byzantine/applied, snapshotPath: /byzantine/snapshot, mountPath: /data}
        storage: {ledger: {history: Bounded}}
