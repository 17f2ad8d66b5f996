//! The replicas' pods.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// `spec.template`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
pub struct Template {
    /// Metadata of the pod template.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub metadata: Option<PodMetadata>,
    /// A pod spec, as in a Deployment. The app is the container named `app` or, without
    /// `spec.app.image`, the first one. `byz run` ignores it.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "crate::text::kubernetes_object")]
    pub spec: Option<Value>,
    /// Whether the cluster assigns the pods' user and group IDs, as `OpenShift` does. The operator
    /// then sets no `runAsUser`, `runAsGroup` or `fsGroup`. Cannot be changed.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub cluster_assigns_user: bool,
    /// Labels to add to the pods.
    pub labels: BTreeMap<String, String>,
    /// Annotations to add to the pods.
    pub annotations: BTreeMap<String, String>,
    /// Service account of the pods. Its token is not mounted in the app container.
    pub service_account_name: Option<String>,
    /// Secrets for pulling the images.
    #[schemars(schema_with = "crate::text::kubernetes_objects")]
    pub image_pull_secrets: Vec<Value>,
    /// Labels that a node must have to run a replica.
    pub node_selector: BTreeMap<String, String>,
    /// Tolerations of the pods.
    #[schemars(schema_with = "crate::text::kubernetes_objects")]
    pub tolerations: Vec<Value>,
    /// Affinity rules of the pods. A `podAntiAffinity` disables the default spread over nodes and zones.
    #[schemars(schema_with = "crate::text::kubernetes_object")]
    pub affinity: BTreeMap<String, Value>,
    /// Topology spread constraints of the pods. By default, replicas are spread over nodes and
    /// zones where possible. With `ScheduleAnyway`, `labelSelector` defaults to the replicas.
    #[schemars(schema_with = "crate::text::kubernetes_objects")]
    pub topology_spread_constraints: Vec<Value>,
    /// Priority class of the pods.
    pub priority_class_name: Option<String>,
    /// Runtime class of the pods.
    pub runtime_class_name: Option<String>,
    /// Seconds that a pod has to drain requests and close its ledger when it stops.
    #[schemars(range(min = 10, max = 3600))]
    pub termination_grace_period_seconds: u32,
    /// Whether the replicas may run on nodes of different architectures. By default, a service that
    /// is created with behavior version 7 or later stays on that of its first pod, unless a node
    /// selector sets `kubernetes.io/arch`. Setting it to false again has no effect. `byz run` ignores it.
    #[serde(skip_serializing_if = "crate::is_default")]
    pub mixed_architectures: bool,
}

/// `spec.template.metadata`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
pub struct PodMetadata {
    /// Labels to add to the pods.
    pub labels: BTreeMap<String, String>,
    /// Annotations to add to the pods.
    pub annotations: BTreeMap<String, String>,
}

impl Default for Template {
    fn default() -> Self {
        Self {
            metadata: None,
            spec: None,
            cluster_assigns_user: false,
            labels: BTreeMap::new(),
            annotations: BTreeMap::new(),
            service_account_name: None,
            image_pull_secrets: Vec::new(),
            node_selector: BTreeMap::new(),
            tolerations: Vec::new(),
            affinity: BTreeMap::new(),
            topology_spread_constraints: Vec::new(),
            priority_class_name: None,
            runtime_class_name: None,
            termination_grace_period_seconds: 60,
            mixed_architectures: false,
        }
    }
}
