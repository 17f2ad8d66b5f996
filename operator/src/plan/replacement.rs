//! Replacements: decides when a replica may leave its volume claims for those of a new incarnation.
//!
//! A replica on new claims cannot vote until a quorum admits it. So it leaves a volume that may
//! still work only while the other replicas are a quorum without it. Only the new ledger claim
//! records the decision, so deleting that claim reverts it.

pub(super) mod old_incarnations;

use std::collections::BTreeMap;

use byzantine_proof::ReplicaId;

use crate::crd::reason::Reason;
use crate::enrolment::Candidate;
use crate::observe::facts::count;
use crate::observe::ledger_claims::ledgers;
use crate::observe::membership::Pinned;
use crate::observe::observed::Observed;
use crate::observe::pod::is_on_lost_node;
use crate::observe::revisions::Revisions;
use crate::shared::claim_names::{ClaimNames, mounted_ledger};
use crate::shared::names;
use crate::shared::object::{Existing, Kind};
use crate::situation::{Incarnation, Incarnations, is_volume_lost};

/// The existing claims of a replica, and whether they have its keys.
struct ReplicaState<'a> {
    claims: ClaimNames,
    ledger: Option<&'a Existing>,
    number: u64,
    /// The incarnation whose keys are in the membership.
    pinned: Option<u64>,
    /// Whether a pod can still vote with its ledger claim.
    is_usable: bool,
    /// Whether a usable claim has the keys that are in the membership.
    has_keys: bool,
}

/// Tracks whether the service can spare a member for a replacement.
struct Budget {
    /// The members that vote, and that no rollout or replacement is about to stop.
    voters: Vec<u32>,
    needed: u32,
    can_admit: bool,
    /// Whether voting members must stay, because another replica is being replaced or a rollout has
    /// failed.
    is_busy: bool,
}

impl Incarnations {
    pub(super) fn of(
        observed: &Observed,
        revisions: &Revisions,
        pinned: &Pinned,
        replicas: u32,
    ) -> Self {
        let (spec, service) = (&observed.service.spec, observed.subject().name());
        let find = |ordinal| {
            (
                ordinal,
                ReplicaState::of(observed, revisions, pinned, ordinal),
            )
        };
        let found: BTreeMap<_, _> = spec.local(replicas).map(find).collect();
        let sizes = pinned.sizes(observed);
        let is_member = |ordinal| pinned.membership.is_some() && ordinal < sizes.replicas;
        let keyless = found
            .iter()
            .filter(|(it, own)| is_member(**it) && !own.has_keys);
        let mut beyond_quorum: Vec<u32> = keyless.map(|(it, _)| *it).collect();
        if count(beyond_quorum.iter()) + sizes.quorum() <= sizes.replicas {
            beyond_quorum.clear();
        }

        let (mut budget, mut all) = (Budget::of(observed, pinned, &found), BTreeMap::new());
        for (ordinal, own) in found {
            let wanted = spec.incarnation_of(ordinal);
            let is_raised = match own.ledger {
                Some(_) => wanted > own.number.max(own.pinned.unwrap_or(1)),
                // The status names a new incarnation before its claim is made.
                None => wanted > own.pinned.unwrap_or(own.number),
            };
            let is_new = own.ledger.is_none() && !pinned.keys.contains_key(&ordinal);
            // An incarnation enrols once in an epoch, so a second volume could not be admitted.
            let is_withdrawn = is_raised && has_enrolled(pinned, ordinal, wanted);
            let may_leave = if !own.is_usable {
                beyond_quorum.is_empty()
            } else if is_member(ordinal) {
                !is_withdrawn && budget.spares(ordinal)
            } else {
                own.ledger.is_some_and(Existing::is_going)
            };
            let incarnation = if is_new || is_raised && may_leave {
                budget.spend(ordinal);
                Incarnation {
                    claims: ClaimNames::new(&service, ordinal, wanted),
                    number: wanted,
                    is_lost: false,
                    waits: false,
                    is_withdrawn: false,
                }
            } else {
                Incarnation {
                    claims: own.claims,
                    number: own.number,
                    is_lost: own.ledger.is_none(),
                    waits: is_raised,
                    is_withdrawn,
                }
            };
            all.insert(ordinal, incarnation);
        }
        Self { all, beyond_quorum }
    }
}

impl<'a> ReplicaState<'a> {
    fn of(observed: &'a Observed, revisions: &Revisions, pinned: &Pinned, ordinal: u32) -> Self {
        let service = observed.subject().name();
        let seated = pinned.incarnation(ordinal);
        let last = last_incarnation(observed, ordinal).max(seated.unwrap_or(1));
        let assigned = revisions.assigned(ordinal);
        let assigned = assigned.and_then(|it| it.revision.ledger());
        let assigned = assigned.and_then(|it| ClaimNames::containing(&service, ordinal, it));

        // Once the members have admitted an incarnation, the keys of earlier ones are worthless.
        let admitted = assigned.as_ref().map(ClaimNames::number);
        let oldest = admitted.filter(|it| Some(*it) <= seated).unwrap_or(1);
        let mut all = ledgers(observed, ordinal);
        all.retain(|(names, _)| names.number() >= oldest);
        // A claim that was bound by hand has no annotation.
        let number_of = |(names, claim): &(ClaimNames, &Existing)| {
            let named = Some(names.number()).filter(|it| *it > 1);
            made_for(claim).or(named).or(seated).unwrap_or(last)
        };
        // A deleted claim lasts as long as its pod.
        let pod = observed.object(Kind::Pod, &names::pod(&service, ordinal));
        let pod = pod.filter(|it| !it.is_going() && !is_on_lost_node(it, observed.now));
        let is_usable = |(_, claim): &(ClaimNames, &Existing)| {
            let is_held = pod.and_then(|it| mounted_ledger(&it.body)) == Some(claim.name());
            !is_volume_lost(claim) && (!claim.is_going() || is_held)
        };
        let mut usable = all.iter().filter(|it| is_usable(it));
        let has_keys = usable.any(|own| seated.is_none_or(|it| number_of(own) <= it));
        // A resource that was applied again may lack the override of a replacement under way.
        let wanted = observed.service.spec.incarnation_of(ordinal);
        let newest = seated.unwrap_or(last).max(wanted);
        let current = all
            .iter()
            .max_by_key(|(names, claim)| (!claim.is_going(), names.number() <= newest));
        let claims = current.map(|(names, _)| names.clone()).or(assigned);
        Self {
            claims: claims.unwrap_or_else(|| ClaimNames::new(&service, ordinal, last)),
            ledger: current.map(|(_, claim)| *claim),
            number: current.map_or(last, number_of),
            pinned: seated,
            is_usable: current.is_some_and(is_usable),
            has_keys,
        }
    }

    fn awaits_admission(&self) -> bool {
        self.pinned.is_some_and(|it| self.number > it)
    }
}

impl Budget {
    fn of(observed: &Observed, pinned: &Pinned, found: &BTreeMap<u32, ReplicaState<'_>>) -> Self {
        let (facts, pods, status) = (observed.facts(), observed.pods(), observed.status());
        let (sizes, turn) = (pinned.sizes(observed), status.replacing.as_ref());
        let is_steady = |ordinal: &u32| {
            found.get(ordinal).is_none_or(|own| {
                pods.get(ordinal).is_some_and(|it| it.ready)
                    && !own.awaits_admission()
                    && turn.is_none_or(|it| it.ordinal != *ordinal)
            })
        };
        let faulty = &facts.diverged() | &facts.convicted();
        let voting =
            (0..sizes.replicas).filter(|it| facts.participates(*it) && !faulty.contains(it));
        let has_failed = status
            .condition("Stalled")
            .is_some_and(|it| Reason::RolloutFailed.is(&it.reason));
        let current = pinned.configuration.as_ref();
        Self {
            voters: voting.filter(is_steady).collect(),
            needed: sizes.quorum().max(sizes.reply_quorum),
            can_admit: current.is_some_and(|it| it.switch().is_none())
                && !status.is_switching()
                && !observed.service.spec.paused,
            is_busy: has_failed || found.values().any(ReplicaState::awaits_admission),
        }
    }

    /// Whether a member may leave a volume that works.
    fn spares(&self, ordinal: u32) -> bool {
        let others = count(self.voters.iter().filter(|it| **it != ordinal));
        self.can_admit && others >= self.needed && !(self.is_busy && self.voters.contains(&ordinal))
    }

    fn spend(&mut self, ordinal: u32) {
        self.voters.retain(|it| *it != ordinal);
        self.is_busy = true;
    }
}

fn has_enrolled(pinned: &Pinned, ordinal: u32, incarnation: u64) -> bool {
    let both = pinned.current().zip(u8::try_from(ordinal).ok());
    both.is_some_and(|(current, id)| {
        let (pins, epoch) = (&pinned.pins, current.epoch());
        let keys = pins.candidate(Candidate::Joining, ReplicaId(id), epoch, incarnation);
        keys.is_some()
    })
}

fn made_for(claim: &Existing) -> Option<u64> {
    let incarnation = claim.annotation(names::INCARNATION_ANNOTATION)?;
    incarnation.parse().ok()
}

fn last_incarnation(observed: &Observed, ordinal: u32) -> u64 {
    let status = observed.service.status.as_ref();
    let mut members = status.into_iter().flat_map(|status| &status.members);
    let member = members.find(|member| member.ordinal == ordinal);
    member.map_or(1, |member| member.incarnation.max(1))
}
