//! From the resource to the objects that it should own.
//!
//! Everything here is pure. What a replica runs is one [`Revision`]; the other objects follow from
//! the spec alone.
//!
//! What the operator decides is built from `k8s-openapi` types. What a user wrote in Kubernetes' own
//! types, and a stored revision, stay JSON. The JSON of every object is hashed, so even an empty list
//! in place of an absent one is a change, and in a pod template it replaces the pods.

mod app_version;
mod archive;
mod claim;
mod config;
mod epoch;
mod hints;
mod launcher;
mod origins;
mod parts;
mod peer_service;
mod placement;
mod pod;
mod policy;
mod probes;
mod readers;
mod references;
pub(crate) mod relay;
mod remote;
mod revision;
mod secret;
pub(crate) mod seed;
pub(crate) mod seed_pods;
mod service;
mod specs;
mod state_directory;
mod upstream_hosts;
mod verbatim;
mod workload;
mod writable;

use std::collections::BTreeMap;

use byzantine_resource::Retention;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{ObjectMeta, OwnerReference};
use kube::{Resource as _, ResourceExt as _};
use serde_json::{Value, json};

use crate::crd::ByzantineService;
use crate::shared::names;
use crate::shared::settings::Settings;

pub use app_version::AppVersion;
pub(crate) use claim::named_claim;
pub(crate) use claim::size_of;
pub use claim::{Volume, claim};
pub(crate) use config::config_map;
pub(crate) use config::peer_address;
pub use config::sidecar_config;
pub(crate) use epoch::enrolment_config_map;
pub use epoch::epoch_config_map;
pub(crate) use origins::Origins;
pub use parts::Extras;
pub(crate) use parts::Parts;
pub(crate) use peer_service::peer_service;
pub(crate) use placement::{
    keep_to_architecture, node_selector, prefer_architecture, stop_avoiding,
};
pub(crate) use pod::USER;
pub(crate) use policy::budget_for;
pub(crate) use policy::network_policy;
pub(crate) use references::originals;
pub(crate) use remote::{external_peer_service, open_peer_port, peer_in};
pub use revision::Revision;
pub(crate) use revision::agreed;
pub(crate) use secret::KEY;
pub use secret::secret;
pub(crate) use secret::{created, later_secret, secret_owner, secret_warning};
pub(crate) use service::client_service;
pub(crate) use service::gateway_service;
pub(crate) use workload::stateful_set;
pub(crate) use writable::mounted_paths;

/// A service and what the operator adds to all services.
#[derive(Clone, Copy)]
pub struct Subject<'a> {
    /// The resource.
    pub service: &'a ByzantineService,
    /// The operator's own.
    pub settings: &'a Settings,
}

impl Subject<'_> {
    /// The service's name.
    pub fn name(&self) -> String {
        self.service.name_any()
    }

    /// The ordinals of its replicas.
    pub fn ordinals(&self) -> std::ops::Range<u32> {
        0..self.service.spec.replica_count()
    }

    fn has_readers(&self) -> bool {
        self.service.spec.app.readers > 0
    }

    /// Metadata of an owned object.
    pub(crate) fn metadata(&self) -> ObjectMeta {
        ObjectMeta {
            labels: Some(names::labels(&self.name())),
            owner_references: Some(Vec::from_iter(self.owner())),
            ..ObjectMeta::default()
        }
    }

    /// Metadata of an owned object of one replica.
    fn replica_metadata(&self, ordinal: u32) -> ObjectMeta {
        ObjectMeta {
            labels: Some(names::replica_labels(&self.name(), ordinal)),
            ..self.metadata()
        }
    }

    /// Metadata of an object that has no owner, and so outlives the resource, under `Retain`.
    fn retained_metadata(&self, labels: BTreeMap<String, String>) -> ObjectMeta {
        let is_owned = self.service.spec.storage.retention != Retention::Retain;
        ObjectMeta {
            labels: Some(labels),
            owner_references: Some(Vec::from_iter(self.owner().filter(|_| is_owned))),
            ..ObjectMeta::default()
        }
    }

    /// The reference by which the garbage collector knows what goes with the resource. Every stored
    /// resource has one.
    pub(crate) fn owner(&self) -> Option<OwnerReference> {
        self.service.controller_owner_ref(&())
    }
}

/// Adds an item to a list of a manifest.
fn append(list: &mut Value, item: Value) {
    match list.as_array_mut() {
        Some(items) => items.push(item),
        None => *list = json!([item]),
    }
}
