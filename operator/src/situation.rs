//! What the observed objects imply: desired revisions, the state of volumes, which replica to
//! replace next, and which configuration follows. Both the plan and the status are derived from it.

mod architecture;
mod claims;
mod desired;
mod fingerprints;
mod incarnations;
mod last_copies;
mod legacy;
mod operating;
mod outcalls;
mod recording;
mod remote;
mod replacement;
mod restart;
mod sealing;
mod succession;
mod switching;
mod upgrade;
mod version_settings;

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use byzantine_proof::Configuration;
use byzantine_resource::MAX_REPLICAS;

use crate::claim_names::{ClaimNames, mounted_ledger};
use crate::crd::ByzantineService;
use crate::crd::Status;
use crate::crd::upgrade::UpgradeStatus;
use crate::membership::Pinned;
use crate::names;
use crate::object::{Existing, Kind};
use crate::observed::Observed;
use crate::pod::{PodView, Trouble};
use crate::render::{Revision, Subject};
use crate::report::Report;
use crate::revisions::Revisions;
use crate::sizes::Sizes;

pub use claims::{ClaimTrouble, Claims};
pub use desired::{Desired, HeldBack};
pub(crate) use fingerprints::{Difference, Fingerprints};
pub(crate) use incarnations::{Incarnations, is_volume_lost};
pub(crate) use legacy::add_timing_variable;
pub(crate) use operating::Obstacle;
pub(crate) use outcalls::add_upstream_variables;
pub(crate) use remote::GenesisBlocker;
pub(crate) use replacement::course;
pub use replacement::{Course, Step};
pub(crate) use sealing::Unsealed;
pub(crate) use succession::{Blocker, Intent, Succession};
pub(crate) use switching::{Hold, Switching};

/// What the plan and the status are both made from.
pub struct Situation<'a> {
    /// What was observed.
    pub observed: &'a Observed,
    /// The revisions that replicas have.
    pub revisions: Revisions,
    /// What they should run.
    pub desired: Desired,
    /// The pods of the replicas.
    pub pods: BTreeMap<u32, PodView>,
    /// Whose keys are pinned.
    pub pinned: Pinned,
    /// The sizes of the current membership.
    pub sizes: Sizes,
    /// Replicas that a reconfiguration has removed, and whose pods or volumes still exist.
    pub leaving: BTreeSet<u32>,
    replicas: u32,
    upgrade: UpgradeStatus,
}

impl<'a> Situation<'a> {
    /// Reads what was observed.
    pub fn new(observed: &'a Observed) -> Self {
        let (revisions, pinned) = (Revisions::of(observed), Pinned::of(observed));
        let sizes = pinned.sizes(observed);
        let leaving = leaving(observed, sizes);
        let wanted = observed.service.spec.replica_count();
        let allowed = match legacy::old_sidecar(observed) {
            _ if pinned.configuration.is_none() || !leaving.is_empty() => 0,
            // A hold starts no further replica, and removes none that is joining.
            Some(_) => wanted.min(started(&revisions)),
            None => wanted,
        };
        let replicas = sizes.replicas.max(allowed);
        let mut pods = observed.pods();
        pods.retain(|ordinal, _| *ordinal < replicas);
        let mut desired = Desired::of(observed, &revisions, &pinned, replicas);
        let upgrade = upgrade::status(observed, &revisions, &desired, replicas);
        if upgrade.stage.is_waiting() {
            desired.keep_assigned(&revisions);
        }
        Self {
            observed,
            revisions,
            desired,
            pods,
            pinned,
            sizes,
            leaving,
            replicas,
            upgrade,
        }
    }

    /// The service, for rendering.
    pub fn subject(&self) -> Subject<'a> {
        self.observed.subject()
    }

    /// The number of replicas that have pods: the members, and those that are to join.
    pub fn replicas(&self) -> u32 {
        self.replicas
    }

    /// The resource with the state type and the restart rule of the version that has this label.
    pub(crate) fn as_version(&self, label: &str) -> Cow<'a, ByzantineService> {
        version_settings::as_version(&self.observed.service, &self.revisions, label)
    }

    /// Whether a request may have been executed.
    pub(crate) fn has_served(&self) -> bool {
        desired::has_served(self.subject())
    }

    /// `spec.rollout.timeout` in seconds.
    pub(crate) fn timeout(&self) -> i64 {
        let timeout = self.observed.service.spec.rollout.timeout.duration();
        let seconds = timeout.map_or(u64::MAX, |it| it.as_secs());
        i64::try_from(seconds).unwrap_or(i64::MAX)
    }

    /// A reachable replica whose sidecar cannot reconfigure.
    pub(crate) fn old_sidecar(&self) -> Option<u32> {
        legacy::old_sidecar(self.observed)
    }

    /// Whether the spec gives a member a higher incarnation than the one whose keys count.
    pub(crate) fn is_abandoned(&self, ordinal: u32) -> bool {
        let wanted = self.observed.service.spec.incarnation_of(ordinal);
        let is_member = self.pinned.membership.is_some() && ordinal < self.sizes.replicas;
        is_member && wanted > self.pinned.incarnation(ordinal).unwrap_or(1)
    }

    /// Which claims the replicas are to run on.
    pub(crate) fn incarnations(&self) -> &Incarnations {
        &self.desired.incarnations
    }

    /// The names of the claims that a replica is to run on.
    pub(crate) fn claim_names(&self, ordinal: u32) -> ClaimNames {
        let own = self.incarnations().get(ordinal).map(|it| it.claims.clone());
        own.unwrap_or_else(|| ClaimNames::new(&self.subject().name(), ordinal, 1))
    }

    /// A replica's pod as the API server has it.
    pub(crate) fn pod_object(&self, ordinal: u32) -> Option<&'a Existing> {
        self.observed
            .object(Kind::Pod, &self.pods.get(&ordinal)?.name)
    }

    /// Whether a replica is assigned other claims than it should run on.
    pub(crate) fn has_other_claims(&self, ordinal: u32) -> bool {
        let assigned = self.revisions.assigned(ordinal);
        self.is_other_ledger(ordinal, assigned.and_then(|it| it.revision.ledger()))
    }

    /// Whether a replica's pod mounts other claims than it should.
    pub(crate) fn runs_on_other_claims(&self, ordinal: u32) -> bool {
        let pod = self.pod_object(ordinal);
        self.is_other_ledger(ordinal, pod.and_then(|it| mounted_ledger(&it.body)))
    }

    fn is_other_ledger(&self, ordinal: u32, ledger: Option<&str>) -> bool {
        let desired = self.desired.revision(ordinal).map(|(_, it)| it);
        let both = ledger.zip(desired.and_then(Revision::ledger));
        both.is_some_and(|(has, should)| has != should)
    }

    /// Whether a replica has had a node on the claims that it is to run on, so that they are bound.
    pub(crate) fn is_placed(&self, ordinal: u32) -> bool {
        let wanted = self.incarnations().get(ordinal).map(|it| it.number);
        let has_node = self.pods.get(&ordinal).is_some_and(|it| it.node.is_some());
        self.pinned.incarnation(ordinal) >= wanted
            || has_node && !self.runs_on_other_claims(ordinal)
    }

    /// Whether a replica's sidecar says that it only follows the members.
    pub(crate) fn is_guest(&self, ordinal: u32) -> bool {
        let report = self.observed.reports.get(&ordinal);
        report.is_some_and(Report::is_guest)
    }

    /// Whether a replica cannot take part until a reconfiguration admits it.
    pub(crate) fn is_outside(&self, ordinal: u32) -> bool {
        let report = self.observed.reports.get(&ordinal);
        self.pinned.membership.is_some()
            && (ordinal >= self.sizes.replicas
                || report.is_some_and(Report::is_outside)
                || !self.is_remote(ordinal) && claims::ledger_is_lost(self, ordinal))
    }

    /// Whether the status has a switch that has not ended.
    pub(crate) fn is_switching(&self) -> bool {
        let status = self.observed.service.status.as_ref();
        status.is_some_and(Status::is_switching)
    }

    /// Whether a replica is assigned another app version than it should run.
    pub(crate) fn has_other_version(&self, ordinal: u32) -> bool {
        let assigned = self.revisions.assigned(ordinal);
        assigned.is_some_and(|it| it.revision.label() != self.desired.label(ordinal))
    }

    /// Whether a replica's pod has another app version than it should run.
    pub(crate) fn runs_other_version(&self, ordinal: u32) -> bool {
        let pod = self.pods.get(&ordinal);
        let kept = pod.and_then(|pod| self.revisions.named(ordinal, &pod.revision));
        kept.is_some_and(|it| it.revision.label() != self.desired.label(ordinal))
    }

    /// Whether pods are being replaced for a switch or its outcome.
    pub(crate) fn is_changing_versions(&self) -> bool {
        let differs = |it| self.has_other_version(it) || self.runs_other_version(it);
        self.is_switching() || (0..self.replicas).any(differs)
    }

    /// Whether no replica has ever been ready, and one has a problem that a corrected spec may
    /// remove. There is no quorum to protect, so all pods are replaced at once.
    pub(crate) fn replaces_all_at_once(&self) -> bool {
        let is_failing = |pod: &PodView| {
            let trouble = pod.trouble.as_ref();
            trouble.is_some_and(|it| !matches!(it, Trouble::Replaying { .. }))
        };
        !self.has_served()
            && !self.observed.service.spec.paused
            && !self.pods.values().any(|pod| pod.ready)
            && self.pods.values().any(is_failing)
    }

    /// The generation of the members' keys.
    pub(crate) fn key_generation(&self) -> u64 {
        let status = self.observed.status();
        if status.membership.is_none() {
            return self.observed.service.spec.key_generation;
        }
        if self.was_rotated_by_others() {
            return self.observed.service.spec.key_generation;
        }
        let current = self
            .pinned
            .configuration
            .as_ref()
            .map(Configuration::to_text);
        let ordered = status
            .successor()
            .filter(|it| Some(&it.text) == current.as_ref());
        let rotated = ordered.and_then(|it| it.key_generation);
        rotated.or(status.key_generation).unwrap_or(1)
    }
}

/// The number of replicas up to the last one that has a revision.
fn started(revisions: &Revisions) -> u32 {
    let last = (0..MAX_REPLICAS).rfind(|it| revisions.assigned(*it).is_some());
    last.map_or(0, |it| it + 1)
}

fn leaving(observed: &Observed, sizes: Sizes) -> BTreeSet<u32> {
    let status = observed.status();
    let Some(configuration) = &status.configuration else {
        return BTreeSet::new();
    };
    let remains = |ordinal: &u32| {
        let kinds = [Kind::StatefulSet, Kind::Pod, Kind::PersistentVolumeClaim];
        let mut objects = kinds.into_iter().flat_map(|kind| observed.all(kind));
        objects.any(|it| it.label(names::REPLICA_LABEL) == Some(&ordinal.to_string()))
    };
    let earlier = configuration.leaving.iter().copied();
    let removed = earlier.chain(sizes.replicas..status.replicas);
    removed
        .filter(|ordinal| *ordinal >= sizes.replicas)
        .filter(remains)
        .collect()
}
