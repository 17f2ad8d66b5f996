//! Rule 56: when this member approves the successor that only raises the behavior version.

use std::collections::BTreeMap;
use std::time::Duration;

use byzantine_base::config::Behavior;
use byzantine_behavior::{Feature, Version};
use byzantine_config::StateKind;
use byzantine_consensus::Digest;
use byzantine_proof::{Change, Configuration, HttpSettings, ReplicaId, SuccessionError};
use byzantine_status::{AdoptionDelay, BehaviorAdoption};
use tokio::time::Instant;

use super::Driver;
use super::lifecycle::Shutdown;

/// How long a new driver waits, so that it knows its administrator's successor and its peers' progress.
const SETTLING: Duration = Duration::from_secs(2);

/// The next step of a service that has an earlier behavior version.
pub(crate) struct Adoption {
    target: Behavior,
    /// The successor's text and its digest; `None` during a pause.
    successor: Option<(String, Digest)>,
    /// When each other member last approved it.
    approvers: BTreeMap<ReplicaId, Instant>,
    /// `None` while this member approves.
    delay: Option<AdoptionDelay>,
}

impl Adoption {
    /// The step from `current` towards `goal`, if there is one. It follows from what all members
    /// share, so they derive the same text.
    pub(crate) fn of(current: &Configuration, state: StateKind, goal: Behavior) -> Option<Self> {
        // Apps whose replays differ can be repaired only with requested points.
        let target = if state == StateKind::Directory && !current.http().has(REPAIRS) {
            Behavior::from_number(REPAIRS.since())?.min(goal)
        } else {
            goal
        };
        let http = HttpSettings {
            behavior: target.number(),
            ..current.http().clone()
        };
        let successor = match current.successor(Change::Http(http)) {
            _ if Behavior::from_number(current.http().behavior)? >= target => return None,
            Ok(next) => Some(next.to_text()),
            Err(SuccessionError::Paused) => None,
            Err(_) => return None,
        };
        Some(Self {
            target,
            successor: successor.map(|text| {
                let digest = Digest::of(text.as_bytes());
                (text, digest)
            }),
            approvers: BTreeMap::new(),
            delay: Some(AdoptionDelay::CatchingUp),
        })
    }

    /// Takes a member's APPROVE.
    pub(super) fn hear(&mut self, from: ReplicaId, approved: Digest) {
        if (self.successor.as_ref()).is_some_and(|(_, own)| *own == approved) {
            self.approvers.insert(from, Instant::now());
        } else {
            self.approvers.remove(&from);
        }
    }

    /// The successor's text, while this member approves it.
    pub(super) fn approved(&self) -> Option<&str> {
        let (text, _) = self.successor.as_ref()?;
        self.delay.is_none().then_some(text)
    }
}

/// What a `Directory` service adopts first.
const REPAIRS: Feature = Feature::RequestedPoints;

impl Driver {
    pub(super) fn review_adoption(&mut self) {
        let Some(adoption) = &self.configuration.adoption else {
            return;
        };
        let delay = self
            .delay_of(adoption)
            .filter(|_| !self.is_awaited_primary(adoption));
        if let Some(adoption) = &mut self.configuration.adoption {
            adoption.delay = delay;
        }
    }

    /// Whether q others approve. Their requests then wait until this primary does too, or is replaced.
    fn is_awaited_primary(&self, adoption: &Adoption) -> bool {
        let is_current = |at: &&Instant| at.elapsed() < self.config.request_timeout;
        let approvers = adoption.approvers.values().filter(is_current);
        approvers.count() >= self.config.membership.order_quorum()
            && self.replica.standing().primary == self.config.replica
    }

    fn delay_of(&self, adoption: &Adoption) -> Option<AdoptionDelay> {
        if adoption.successor.is_none() {
            return Some(AdoptionDelay::Switch);
        }
        if self.approval.is_given() {
            return Some(AdoptionDelay::Proposal);
        }
        let target = adoption.target;
        if let Some(delay) = self.release_delay(target) {
            return Some(delay);
        }
        if !self.app_allows(target.number()) {
            return Some(AdoptionDelay::AppNotServing);
        }
        let readers = self.configuration.readers.as_ref();
        let separates = |it: Behavior| it.has(Feature::SeparateReaders);
        if separates(target)
            && !separates(self.world.parts.behavior)
            && let Some(delay) = readers.and_then(|it| it.sockets.borrow().delay())
        {
            return Some(delay);
        }
        let members = &self.config.membership;
        let is_settled = self.started.elapsed() >= SETTLING
            && self.shutdown == Shutdown::NotRequested
            && self.up_to_date(members.ids()) >= members.order_quorum().max(members.reply_quorum());
        (!is_settled).then_some(AdoptionDelay::CatchingUp)
    }

    /// A member that is down may return with an earlier release, which could not follow. Every release
    /// that can be linked has the version of a repair.
    fn release_delay(&self, target: Behavior) -> Option<AdoptionDelay> {
        let peers = &self.world.parts.peers;
        let mut others = self.world.others.iter();
        let absent = others.find(|it| !peers.is_connected(**it));
        if let Some(absent) = absent.filter(|_| target.has(Feature::QuorumResponses)) {
            return Some(AdoptionDelay::Unreachable { replica: absent.0 });
        }
        let old = peers.lacking(Version::of(target.number())).next()?;
        Some(AdoptionDelay::OldSidecar { replica: old.0 })
    }

    /// Whether this member's app lets it approve a version. With q such approvals, a quorum of apps
    /// serves. An app whose replay has differed needs the version of a repair.
    pub(super) fn app_allows(&self, behavior: u32) -> bool {
        let health = self.configuration.health.borrow();
        let serves = health.healthy && !health.rebuilding && health.diverged.is_none();
        serves || (health.replay_mismatch && !Feature::QuorumResponses.is_in(behavior))
    }

    pub(super) fn adoption_status(&self) -> Option<BehaviorAdoption> {
        let adoption = self.configuration.adoption.as_ref()?;
        let approvals = || AdoptionDelay::Approvals {
            count: self.replica.approvals().matching,
            needed: self.config.membership.order_quorum(),
        };
        Some(BehaviorAdoption {
            target: adoption.target.number(),
            delay: adoption.delay.unwrap_or_else(approvals),
        })
    }
}
