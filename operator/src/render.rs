//! From the resource to the objects that it should own.
//!
//! Everything here is pure. What a replica runs is one [`Revision`]; the other objects follow from
//! the spec alone.

mod additions;
mod claim;
mod config;
mod epoch;
mod hints;
mod launcher;
mod parts;
mod peer_service;
mod placement;
mod pod;
mod policy;
mod pull_secrets;
mod references;
mod remote;
mod revision;
mod secret;
pub(crate) mod seed;
mod service;
mod state_directory;
mod workload;
mod writable;

use kube::{Resource as _, ResourceExt as _};
use serde_json::{Value, json};

use crate::crd::ByzantineService;
use crate::names;
use crate::settings::Settings;

pub(crate) use claim::named_claim;
pub use claim::{Volume, claim, size_of};
pub(crate) use config::peer_address;
pub use config::{config_map, sidecar_config};
pub(crate) use epoch::enrolment_config_map;
pub use epoch::epoch_config_map;
pub use parts::Extras;
pub(crate) use parts::Parts;
pub use peer_service::peer_service;
pub(crate) use pod::USER;
pub(crate) use policy::budget_for;
pub use policy::{disruption_budget, network_policy};
pub(crate) use references::config_maps;
pub(crate) use remote::{external_peer_service, open_peer_port, peer_in};
pub use revision::{AppVersion, Revision};
pub(crate) use revision::{Origins, agreed};
pub use secret::{KEY, secret};
pub(crate) use secret::{created, secret_owner, secret_warning};
pub use service::client_service;
pub(crate) use service::gateway_service;
pub use workload::stateful_set;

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

    /// Metadata of an owned object.
    pub(crate) fn metadata(&self) -> Value {
        json!({"labels": names::labels(&self.name()), "ownerReferences": [self.owner()]})
    }

    /// Metadata of an owned object of one replica.
    fn replica_metadata(&self, ordinal: u32) -> Value {
        let labels = names::replica_labels(&self.name(), ordinal);
        json!({"labels": labels, "ownerReferences": [self.owner()]})
    }

    /// The reference by which the garbage collector knows what goes with the resource.
    pub(crate) fn owner(&self) -> Value {
        let reference = self.service.controller_owner_ref(&());
        serde_json::to_value(reference).expect("a reference is plain data")
    }
}

/// Adds an item to a list of a manifest.
fn append(list: &mut Value, item: Value) {
    match list.as_array_mut() {
        Some(items) => items.push(item),
        None => *list = json!([item]),
    }
}
