//! `byz recover NAME`: a service on Kubernetes that has lost its quorum continues on new volumes.
//!
//! Every member gets the claim of a new incarnation, so the survivors' claims keep their data and
//! the apps start empty. The operator learns the new epoch from the sidecars, as it does any other.

mod blueprint;
mod consent;
#[cfg(target_os = "linux")]
mod from_backup;
mod from_survivors;
mod remains;
mod scratch;
mod workshop;

pub(crate) use blueprint::{BLUEPRINT_FILE, Blueprint};
pub(crate) use consent::Consent;
#[cfg(target_os = "linux")]
pub(crate) use from_backup::recover_from_backup;
pub(crate) use from_survivors::recover_from_survivors;

use crate::kubernetes::kubectl::Kubectl;

/// The service to recover, and how.
#[derive(Clone, Copy)]
pub(crate) struct Task<'a> {
    pub(crate) kubectl: &'a Kubectl,
    pub(crate) name: &'a str,
    /// The sidecar image of the pods that do the work.
    pub(crate) image: Option<&'a str>,
    /// Whether those pods keep their copies of ledgers on the nodes' disks.
    pub(crate) scratch_on_nodes: bool,
    pub(crate) consent: Consent,
}

/// A completed recovery.
pub(crate) struct Recovered {
    pub(crate) digest: String,
    pub(crate) may_lose: bool,
    /// The names of the services that the app calls.
    pub(crate) upstreams: Vec<String>,
}

impl Recovered {
    fn new(digest: String, may_lose: bool, resource: &serde_json::Value) -> Self {
        let listed = resource["spec"]["outbound"]["upstreams"].as_array();
        let names = listed
            .into_iter()
            .flatten()
            .filter_map(|it| it["name"].as_str());
        Self {
            digest,
            may_lose,
            upstreams: names.map(str::to_owned).collect(),
        }
    }
}
