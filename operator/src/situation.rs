//! What the plan stage hands to the report stage: the [`Situation`] of a service, and the decisions
//! that were made about it.
//!
//! This module has the types, and the queries that both stages need. `plan` computes the values.

mod architecture;
mod behavior;
pub(crate) mod claims;
mod decisions;
pub(crate) mod desired;
mod direct_connections;
mod fingerprints;
mod gateway;
mod incarnations;
mod last_copies;
mod outcalls;
mod remote;
mod rollout;
pub(crate) mod upgrade;

use std::collections::{BTreeMap, BTreeSet};

use byzantine_proof::Configuration;
use byzantine_status::EnrolmentState;

use crate::crd::Status;
use crate::crd::upgrade::UpgradeStatus;
use crate::observe::membership::Pinned;
use crate::observe::observed::Observed;
use crate::observe::pod::{PodView, Trouble};
use crate::observe::revisions::Revisions;
use crate::observe::sizes::Sizes;
use crate::render::{Revision, Subject};
use crate::shared::claim_names::{ClaimNames, mounted_ledger};
use crate::shared::object::{Existing, Kind};

pub(crate) use claims::is_volume_lost;
pub(crate) use decisions::{Blocker, Hold, Intent, Obstacle, Succession, Switching, Unsealed};
pub use decisions::{ClaimTrouble, Claims, Course, Step};
pub(crate) use desired::SettingsChange;
pub use desired::{Desired, HeldBack};
pub(crate) use fingerprints::{Difference, Fingerprints};
pub(crate) use gateway::policy_of_replicas;
pub(crate) use incarnations::{Incarnation, Incarnations};
pub(crate) use remote::GenesisBlocker;

/// An observation, with the membership and each replica's assigned and desired revision.
pub struct Situation<'a> {
    /// What was observed.
    pub observed: &'a Observed,
    /// The revisions that replicas have.
    pub revisions: Revisions,
    /// The revisions that replicas should run.
    pub desired: Desired,
    /// The pods of the replicas.
    pub pods: BTreeMap<u32, PodView>,
    /// The pinned keys, the membership and the configuration.
    pub pinned: Pinned,
    /// The sizes of the current membership.
    pub sizes: Sizes,
    /// Replicas that a reconfiguration has removed, and whose pods or volumes still exist.
    pub leaving: BTreeSet<u32>,
    pub(crate) replicas: u32,
    pub(crate) upgrade: UpgradeStatus,
}

impl<'a> Situation<'a> {
    /// The service, for rendering.
    pub fn subject(&self) -> Subject<'a> {
        self.observed.subject()
    }

    /// The number of replicas that have pods: the members, and those that are to join.
    pub fn replicas(&self) -> u32 {
        self.replicas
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

    /// Whether the spec gives a member a higher incarnation than the one whose keys are in the
    /// membership.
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
        report.is_some_and(|report| !report.is_member())
    }

    /// Whether a replica cannot take part until a reconfiguration admits it.
    pub(crate) fn is_outside(&self, ordinal: u32) -> bool {
        use EnrolmentState::{ForeignVolume, KeysLost, Refused};
        let report = self.observed.reports.get(&ordinal);
        let enrolment = report.and_then(|report| Some(report.enrolment.as_ref()?.state));
        self.pinned.membership.is_some()
            && (ordinal >= self.sizes.replicas
                || self.is_guest(ordinal)
                || matches!(enrolment, Some(Refused | KeysLost | ForeignVolume))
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
        // An adoption may have followed the rotation, so only the members are compared.
        let is_current = |it: Configuration| Some(it.membership()) == self.pinned.current();
        let successor = status.successor();
        let ordered = successor.filter(|it| Configuration::parse(&it.text).is_ok_and(is_current));
        let rotated = ordered.and_then(|it| it.key_generation);
        rotated.or(status.key_generation).unwrap_or(1)
    }
}
