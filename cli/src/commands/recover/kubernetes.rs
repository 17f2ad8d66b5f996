//! `byz recover NAME`: continues a service on Kubernetes on new volumes, after it has lost its
//! quorum.
//!
//! Every member gets the claim of a new incarnation, so the survivors' claims keep their data and
//! the apps start empty. The operator learns the new epoch from the sidecars, as it does after a
//! reconfiguration.

#[cfg(target_os = "linux")]
mod from_backup;
mod from_survivors;
mod pods;
mod scratch;
mod survivors;

#[cfg(target_os = "linux")]
pub(super) use from_backup::recover_from_backup;
pub(super) use from_survivors::recover_from_survivors;

use super::consent::Consent;
use crate::kubernetes::kubectl::Kubectl;
use crate::service::randomness::Replayed;

/// The service to recover, and how.
#[derive(Clone, Copy)]
pub(super) struct Task<'a> {
    pub(super) kubectl: &'a Kubectl,
    pub(super) name: &'a str,
    /// The sidecar image of the recovery pods.
    pub(super) image: Option<&'a str>,
    /// Whether the recovery pods keep their copies of ledgers on the nodes' disks.
    pub(super) scratch_on_nodes: bool,
    pub(super) consent: Consent,
}

/// A completed recovery.
pub(super) struct Recovered {
    pub(super) digest: String,
    pub(super) may_lose: bool,
    /// The app, if it can give out the random numbers of lost requests.
    pub(super) repeating: Option<Replayed>,
    /// The names of the services that the app calls.
    pub(super) upstreams: Vec<String>,
}

impl Recovered {
    /// `renews` says that the app restarts with new random numbers.
    fn new(digest: String, may_lose: bool, renews: bool, resource: &serde_json::Value) -> Self {
        let listed = resource["spec"]["outbound"]["upstreams"].as_array();
        let names = listed
            .into_iter()
            .flatten()
            .filter_map(|it| it["name"].as_str());
        Self {
            digest,
            may_lose,
            repeating: Replayed::of_resource(resource).filter(|_| may_lose && !renews),
            upstreams: names.map(str::to_owned).collect(),
        }
    }
}
