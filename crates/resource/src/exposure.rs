//! How clients reach the gateways in Kubernetes.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::format;

/// `spec.service`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
pub struct Exposure {
    /// Type of the Service.
    #[serde(rename = "type")]
    pub kind: ExposureType,
    /// Port of the Service.
    #[schemars(range(min = 1, max = 65_535))]
    pub port: u32,
    /// Annotations of the Service.
    pub annotations: BTreeMap<String, String>,
    /// The origin at which browsers reach each replica's gateway, in the order of the replicas, such
    /// as `https://r0.bank.example`. A page from one of them learns the others, and may call them
    /// without cookies. The operator creates a `ClusterIP` Service `NAME-N-http` for each replica,
    /// to route these origins to.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schemars(schema_with = "format::gateways")]
    pub gateways: Vec<String>,
}

impl Default for Exposure {
    fn default() -> Self {
        Self {
            kind: ExposureType::default(),
            port: 80,
            annotations: BTreeMap::new(),
            gateways: Vec::new(),
        }
    }
}

/// The type of a Kubernetes Service.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum ExposureType {
    /// Inside the cluster.
    #[default]
    ClusterIP,
    /// On a port of every node.
    NodePort,
    /// Behind the cloud's load balancer.
    LoadBalancer,
}

/// `spec.networkPolicy`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
pub struct NetworkPolicy {
    /// Whether to create a network policy. It opens the peer port to replicas, the admin port to the
    /// operator and to monitoring namespaces, and the gateway port as `gateway` says.
    pub enabled: bool,
    /// `Open` admits everyone to the gateway, whatever other policies say. `Closed` leaves that to
    /// them. A new service is `Closed` if another ingress policy selects its pods, and otherwise
    /// `Open`. Removing the field keeps the last value.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub gateway: Option<GatewayAccess>,
}

/// Whom the network policy admits to the gateway.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum GatewayAccess {
    /// Everyone.
    Open,
    /// No one, so that other policies decide.
    Closed,
}

impl Default for NetworkPolicy {
    fn default() -> Self {
        Self {
            enabled: true,
            gateway: None,
        }
    }
}
