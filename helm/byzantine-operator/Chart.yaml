apiVersion: v2
name: byzantine-operator
description: Deterministic HTTP services that keep giving correct answers while replicas crash or lie
type: application
version: 0.1.0
# The tag of the images; `cargo xtask images --release` builds these.
appVersion: dev
# Native sidecars are on by default since 1.29.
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
      description: A deterministic HTTP service on 3f+1 replicas, of which f may crash or lie
  artifacthub.io/crdsExamples: |
    - apiVersion: byzantine.dev/v1alpha1
      kind: ByzantineService
      metadata: {name: wallet}
      spec:
        app:
          image: byzantine/wallet:dev
          state: {type: Durable, appliedPath: /byzantine/applied, mountPath: /data}
