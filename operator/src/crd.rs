//! The kind `ByzantineService` as Kubernetes stores it.
//!
//! The desired state is `byzantine_resource::Spec` with its additions, the same types that `byz run`
//! reads.

pub mod adoption;
mod kind;
mod lenient;
pub mod local_member;
pub(crate) mod operation;
pub(crate) mod reason;
pub mod schema;
pub mod status;
mod stored;
pub mod switch;
pub mod upgrade;

use std::ops::Deref;

use byzantine_resource::{Additions, Spec, SpecView, WholeSpec};
use kube::ResourceExt as _;
use kube::core::ObjectMeta;
use schemars::JsonSchema;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::Value;

pub use status::Status;

/// Holds the [`Additions`] while a resource is in memory, as Kubernetes keeps the fields that an
/// older version of a kind lacks. It is never read from the API server, nor sent there.
const ADDITIONS: &str = "byzantine.dev/additions";

/// A replicated HTTP service whose responses are certified by a quorum of replicas.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(try_from = "Received", into = "stored::ByzantineService")]
#[schemars(with = "stored::ByzantineService")]
pub struct ByzantineService {
    /// Name, namespace, labels and annotations.
    pub metadata: ObjectMeta,
    /// Desired state of the service, apart from the [additions](Self::additions).
    pub spec: ByzantineServiceSpec,
    /// Observed state, which the operator writes.
    pub status: Option<Status>,
}

/// Desired state of the service.
#[derive(Clone, Debug, PartialEq, Serialize, JsonSchema)]
#[serde(transparent)]
pub struct ByzantineServiceSpec(pub Spec);

/// A resource that a newer definition may have shaped.
#[derive(Deserialize)]
struct Received {
    metadata: ObjectMeta,
    spec: Value,
    status: Option<Status>,
}

/// Of what a newer definition has, as much as this version knows: `byz run` refuses unknown fields
/// for the sake of typing errors, and here they would hide a service from its operator.
fn known(mut spec: Value) -> Result<WholeSpec, serde_json::Error> {
    schema::prune(&mut spec, schema::of_spec());
    serde_json::from_value(spec)
}

impl<'de> Deserialize<'de> for ByzantineServiceSpec {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let whole = known(Value::deserialize(deserializer)?).map_err(D::Error::custom)?;
        Ok(Self(whole.spec))
    }
}

impl TryFrom<Received> for ByzantineService {
    type Error = serde_json::Error;

    fn try_from(received: Received) -> Result<Self, Self::Error> {
        let whole = known(received.spec)?;
        let mut service = Self {
            metadata: received.metadata,
            spec: ByzantineServiceSpec(whole.spec),
            status: received.status,
        };
        service.set_additions(&whole.additions);
        Ok(service)
    }
}

impl From<ByzantineService> for stored::ByzantineService {
    fn from(mut service: ByzantineService) -> Self {
        let additions = service.additions();
        service.set_additions(&Additions::default());
        Self {
            metadata: service.metadata,
            spec: stored::ByzantineServiceSpec(WholeSpec::new(service.spec.0, additions)),
            status: service.status,
        }
    }
}

impl Deref for ByzantineServiceSpec {
    type Target = Spec;

    fn deref(&self) -> &Spec {
        &self.0
    }
}

impl ByzantineService {
    /// A service of that name, without additions or a status.
    pub fn new(name: &str, spec: ByzantineServiceSpec) -> Self {
        Self {
            metadata: ObjectMeta {
                name: Some(name.to_owned()),
                ..ObjectMeta::default()
            },
            spec,
            status: None,
        }
    }

    /// The whole spec, with each field where a manifest has it.
    pub(crate) fn view(&self) -> SpecView<'_> {
        SpecView::new(&self.spec, &self.additions(), self.annotations())
    }

    /// The fields of the spec that [`Spec`] lacks.
    pub fn additions(&self) -> Additions {
        let text = self.annotations().get(ADDITIONS);
        let additions = text.and_then(|it| serde_json::from_str(it).ok());
        additions.unwrap_or_default()
    }

    /// Replaces them.
    pub fn set_additions(&mut self, additions: &Additions) {
        if !additions.is_empty() {
            let text = serde_json::json!(additions).to_string();
            self.annotations_mut().insert(ADDITIONS.to_owned(), text);
        } else if self.annotations().contains_key(ADDITIONS) {
            self.annotations_mut().remove(ADDITIONS);
            self.metadata.annotations.take_if(|it| it.is_empty());
        }
    }

    /// The service's namespace; objects from the API server always have one.
    pub fn namespace_name(&self) -> String {
        self.namespace().unwrap_or_else(|| "default".to_owned())
    }

    /// The namespace in the name under which proofs are signed.
    pub fn proof_namespace(&self) -> String {
        let fixed = self.spec.proofs.namespace.clone();
        fixed.unwrap_or_else(|| self.namespace_name())
    }

    /// The origin under which its replicas sign in an epoch (`docs/proof-format.md` §3).
    pub fn origin_stem(&self) -> String {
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
    fn additions_come_from_the_spec_alone_and_return_there() {
        let read = |spec: Value| -> ByzantineService {
            let forged = json!({ADDITIONS: r#"{"app.secretGeneration": 9}"#});
            let metadata = json!({"name": "wallet", "annotations": forged});
            serde_json::from_value(json!({"metadata": metadata, "spec": spec})).unwrap()
        };
        assert!(read(json!({"app": {"image": "x"}})).additions().is_empty());
        let service = read(json!({"app": {"image": "x", "secretGeneration": 2}}));
        assert_eq!(service.additions().secret_generation, 2);
        let written = json!(service);
        assert_eq!(written["spec"]["app"]["secretGeneration"], 2);
        assert_eq!(written["metadata"], json!({"name": "wallet"}));
        assert_eq!(written["kind"], "ByzantineService");
    }

    #[test]
    fn what_is_known_and_wrong_is_not_read() {
        let spec = serde_json::from_value::<ByzantineServiceSpec>(json!({
            "app": {"image": "x"}, "rollout": {"app": "Sideways"},
        }));
        assert!(spec.unwrap_err().to_string().contains("Sideways"));
    }
}
