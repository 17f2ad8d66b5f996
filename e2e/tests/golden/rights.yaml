# []
---
# Source: byzantine-operator/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: byzantine-operator
  labels:
    app.kubernetes.io/name: byzantine-operator
    app.kubernetes.io/instance: byzantine-operator
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: byzantine
    app.kubernetes.io/version: "dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: byzantine-operator-0.5.0
rules:
  # Authenticate sidecars that enrol.
  - apiGroups: [authentication.k8s.io]
    resources: [tokenreviews]
    verbs: [create]
  # Check whether replicas share a zone, and choose the architecture of a new service.
  - apiGroups: [""]
    resources: [nodes]
    verbs: [get, list]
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
---
# Source: byzantine-operator/templates/user-roles.yaml
# Kubernetes adds these rules to its built-in roles view, edit and admin.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: byzantine-operator-view
  labels:
    app.kubernetes.io/name: byzantine-operator
    app.kubernetes.io/instance: byzantine-operator
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: byzantine
    app.kubernetes.io/version: "dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: byzantine-operator-0.5.0
    rbac.authorization.k8s.io/aggregate-to-view: "true"
    rbac.authorization.k8s.io/aggregate-to-edit: "true"
    rbac.authorization.k8s.io/aggregate-to-admin: "true"
rules:
- apiGroups: [byzantine.dev]
  resources: [byzantineservices, byzantineservices/status]
  verbs: [get, list, watch]
---
# Source: byzantine-operator/templates/user-roles.yaml
# Only the operator may write the status, which tells the sidecars what to approve.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: byzantine-operator-edit
  labels:
    app.kubernetes.io/name: byzantine-operator
    app.kubernetes.io/instance: byzantine-operator
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: byzantine
    app.kubernetes.io/version: "dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: byzantine-operator-0.5.0
    rbac.authorization.k8s.io/aggregate-to-edit: "true"
    rbac.authorization.k8s.io/aggregate-to-admin: "true"
rules:
- apiGroups: [byzantine.dev]
  resources: [byzantineservices]
  verbs: [create, update, patch, delete, deletecollection]
---
# Source: byzantine-operator/templates/rbac.yaml
# The Secret with the enrolment CA, in the operator's own namespace.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: byzantine-operator-self
  namespace: byzantine-system
  labels:
    app.kubernetes.io/name: byzantine-operator
    app.kubernetes.io/instance: byzantine-operator
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: byzantine
    app.kubernetes.io/version: "dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: byzantine-operator-0.5.0
rules:
- apiGroups: [""]
  resources: [secrets]
  verbs: [create]
- apiGroups: [""]
  resources: [secrets]
  resourceNames: [byzantine-operator-enrolment]
  verbs: [get, update]
# ["watchNamespaces={one,two}"]
---
# Source: byzantine-operator/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: byzantine-operator
  labels:
    app.kubernetes.io/name: byzantine-operator
    app.kubernetes.io/instance: byzantine-operator
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: byzantine
    app.kubernetes.io/version: "dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: byzantine-operator-0.5.0
rules:
  # Authenticate sidecars that enrol.
  - apiGroups: [authentication.k8s.io]
    resources: [tokenreviews]
    verbs: [create]
  # Check whether replicas share a zone, and choose the architecture of a new service.
  - apiGroups: [""]
    resources: [nodes]
    verbs: [get, list]
---
# Source: byzantine-operator/templates/user-roles.yaml
# Kubernetes adds these rules to its built-in roles view, edit and admin.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: byzantine-operator-view
  labels:
    app.kubernetes.io/name: byzantine-operator
    app.kubernetes.io/instance: byzantine-operator
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: byzantine
    app.kubernetes.io/version: "dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: byzantine-operator-0.5.0
    rbac.authorization.k8s.io/aggregate-to-view: "true"
    rbac.authorization.k8s.io/aggregate-to-edit: "true"
    rbac.authorization.k8s.io/aggregate-to-admin: "true"
rules:
- apiGroups: [byzantine.dev]
  resources: [byzantineservices, byzantineservices/status]
  verbs: [get, list, watch]
---
# Source: byzantine-operator/templates/user-roles.yaml
# Only the operator may write the status, which tells the sidecars what to approve.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: byzantine-operator-edit
  labels:
    app.kubernetes.io/name: byzantine-operator
    app.kubernetes.io/instance: byzantine-operator
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: byzantine
    app.kubernetes.io/version: "dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: byzantine-operator-0.5.0
    rbac.authorization.k8s.io/aggregate-to-edit: "true"
    rbac.authorization.k8s.io/aggregate-to-admin: "true"
rules:
- apiGroups: [byzantine.dev]
  resources: [byzantineservices]
  verbs: [create, update, patch, delete, deletecollection]
---
# Source: byzantine-operator/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: byzantine-operator
  namespace: one
  labels:
    app.kubernetes.io/name: byzantine-operator
    app.kubernetes.io/instance: byzantine-operator
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: byzantine
    app.kubernetes.io/version: "dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: byzantine-operator-0.5.0
rules:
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
---
# Source: byzantine-operator/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: byzantine-operator
  namespace: two
  labels:
    app.kubernetes.io/name: byzantine-operator
    app.kubernetes.io/instance: byzantine-operator
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: byzantine
    app.kubernetes.io/version: "dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: byzantine-operator-0.5.0
rules:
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
---
# Source: byzantine-operator/templates/rbac.yaml
# The Secret with the enrolment CA, in the operator's own namespace.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: byzantine-operator-self
  namespace: byzantine-system
  labels:
    app.kubernetes.io/name: byzantine-operator
    app.kubernetes.io/instance: byzantine-operator
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: byzantine
    app.kubernetes.io/version: "dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: byzantine-operator-0.5.0
rules:
- apiGroups: [""]
  resources: [secrets]
  verbs: [create]
- apiGroups: [""]
  resources: [secrets]
  resourceNames: [byzantine-operator-enrolment]
  verbs: [get, update]
