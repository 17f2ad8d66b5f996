//! The kind `ByzantineService` as Kubernetes stores it.
//!
//! The desired state is `byzantine_resource::Spec`, the same type that `byz run` reads.
#![allow(
    clippy::duplicated_attributes,
    reason = "columns have the same keys each"
)]

pub mod adoption;
pub(crate) mod lenient;
pub mod local_member;
pub(crate) mod operation;
pub mod reason;
pub mod schema;
pub mod status;
pub mod switch;
pub mod upgrade;

use std::ops::Deref;

use byzantine_resource::Spec;
use kube::{CustomResource, ResourceExt as _};
use schemars::JsonSchema;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::Value;

pub use status::Status;

/// Desired state of the service.
#[derive(CustomResource, Clone, Debug, PartialEq, Serialize, JsonSchema)]
#[kube(
    group = "byzantine.dev",
    version = "v1alpha1",
    kind = "ByzantineService",
    plural = "byzantineservices",
    singular = "byzantineservice",
    shortname = "bzs",
    category = "all",
    category = "byzantine",
    namespaced,
    status = "Status",
    derive = "PartialEq",
    doc = "A replicated HTTP service whose responses are certified by a quorum of replicas.",
    printcolumn(name = "F", type_ = "integer", json_path = ".spec.faultTolerance"),
    printcolumn(name = "Ready", type_ = "integer", json_path = ".status.readyReplicas"),
    printcolumn(name = "Replicas", type_ = "integer", json_path = ".status.replicas"),
    printcolumn(name = "Phase", type_ = "string", json_path = ".status.phase"),
    printcolumn(name = "Primary", type_ = "integer", json_path = ".status.primary"),
    printcolumn(
        name = "Stalled",
        type_ = "string",
        json_path = ".status.conditions[?(@.type==\"Stalled\")].reason"
    ),
    printcolumn(
        name = "Age",
        type_ = "date",
        json_path = ".metadata.creationTimestamp"
    ),
    printcolumn(name = "Change", type_ = "string", json_path = ".status.change"),
    printcolumn(name = "Checked", type_ = "date", json_path = ".status.checkedAt"),
    printcolumn(
        name = "View",
        type_ = "integer",
        json_path = ".status.view",
        priority = 1
    ),
    printcolumn(
        name = "Revision",
        type_ = "string",
        json_path = ".status.app.revision",
        priority = 1
    ),
    printcolumn(
        name = "Epoch",
        type_ = "integer",
        json_path = ".status.membership.epoch",
        priority = 1
    ),
    printcolumn(
        name = "Reason",
        type_ = "string",
        json_path = ".status.conditions[?(@.type==\"Ready\")].reason",
        priority = 1
    )
)]
#[serde(transparent)]
pub struct ByzantineServiceSpec(pub Spec);

/// Of what a newer definition has, reads as much as this version knows: `byz run` refuses unknown
/// fields for the sake of typing errors, and here they would hide a service from its operator.
impl<'de> Deserialize<'de> for ByzantineServiceSpec {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let mut spec = Value::deserialize(deserializer)?;
        schema::prune(&mut spec, schema::of_spec());
        serde_json::from_value(spec)
            .map(Self)
            .map_err(D::Error::custom)
    }
}

impl Deref for ByzantineServiceSpec {
    type Target = Spec;

    fn deref(&self) -> &Spec {
        &self.0
    }
}

impl ByzantineService {
    /// The service's namespace; objects from the API server always have one.
    pub fn namespace_name(&self) -> String {
        self.namespace().unwrap_or_else(|| "default".to_owned())
    }

    /// The namespace in the name under which proofs are signed.
    pub(crate) fn proof_namespace(&self) -> String {
        let fixed = self.spec.proofs.namespace.clone();
        fixed.unwrap_or_else(|| self.namespace_name())
    }

    /// The origin under which its replicas sign in an epoch (`docs/proof-format.md` §3).
    pub(crate) fn origin_stem(&self) -> String {
        let (name, namespace) = (self.name_any(), self.proof_namespace());
        format!("{name}.{namespace}.{}", self.spec.proofs.domain)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn what_a_newer_version_wrote_is_read_as_far_as_it_is_known() {
        let service: ByzantineService = serde_json::from_value(json!({
            "apiVersion": "byzantine.dev/v1alpha1",
            "kind": "ByzantineService",
            "metadata": {"name": "wallet"},
            "spec": {
                "app": {"image": "x", "colour": "red", "env": [{"name": "A", "shade": "dark"}]},
                "template": {"labels": {"any": "thing"}},
                "moons": 3,
            },
            "status": {
                "phase": "Dreaming",
                "mood": "good",
                "members": [{"ordinal": 1, "publicKey": "k", "state": "Asleep"}],
            },
        }))
        .unwrap();
        assert_eq!(service.spec.app.env[0].name, "A");
        assert_eq!(service.spec.template.labels["any"], "thing");
        let status = service.status.unwrap();
        assert_eq!(status.phase, None);
        assert_eq!(status.members[0].public_key.as_deref(), Some("k"));
    }

    #[test]
    fn what_is_known_and_wrong_is_not_read() {
        let spec = serde_json::from_value::<ByzantineServiceSpec>(json!({
            "app": {"image": "x"}, "rollout": {"app": "Sideways"},
        }));
        assert!(spec.unwrap_err().to_string().contains("Sideways"));
    }
}
