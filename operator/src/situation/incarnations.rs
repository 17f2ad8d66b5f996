//! Which claims each replica runs on, and when it may leave them for those of a new incarnation.
//!
//! A replica on new claims has no vote until the members admit it, and only a quorum can. So it
//! leaves a volume that may still work only while the others are a quorum without it. The decision
//! is recorded by the new ledger claim alone: deleting that claim takes it back.

use std::collections::BTreeMap;

use byzantine_proof::ReplicaId;

use crate::claim_names::{ClaimNames, ledgers};
use crate::crd::switch::SwitchStatus;
use crate::enrolment::Candidate;
use crate::facts::count;
use crate::membership::Pinned;
use crate::names;
use crate::object::Existing;
use crate::observed::Observed;
use crate::revisions::Revisions;

/// The claims that a replica is to run on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Incarnation {
    pub(crate) claims: ClaimNames,
    /// The incarnation for which its ledger claim was or is made.
    pub(crate) number: u64,
    /// Whether the ledger claim is missing, and must not be made again.
    pub(crate) is_lost: bool,
    /// Whether the spec has a later incarnation, which cannot begin yet.
    pub(crate) waits: bool,
    /// Whether that incarnation has enrolled keys, and its claim was deleted.
    pub(crate) is_withdrawn: bool,
}

/// The incarnations of the replicas that run here.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Incarnations {
    all: BTreeMap<u32, Incarnation>,
    /// The members whose keys are gone, if the others are fewer than a quorum.
    beyond_quorum: Vec<u32>,
}

/// What exists of a replica.
struct Found<'a> {
    claims: ClaimNames,
    ledger: Option<&'a Existing>,
    number: u64,
    /// The incarnation whose keys count.
    pinned: Option<u64>,
    /// Whether a volume with those keys exists.
    has_keys: bool,
}

impl Incarnations {
    pub(super) fn of(
        observed: &Observed,
        revisions: &Revisions,
        pinned: &Pinned,
        replicas: u32,
    ) -> Self {
        let (spec, service) = (&observed.service.spec, observed.subject().name());
        let find = |ordinal| (ordinal, Found::of(observed, revisions, pinned, ordinal));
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

        let mut voters = voters(observed, &found, sizes.replicas);
        let can_admit = can_admit(observed, pinned);
        let mut all = BTreeMap::new();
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
            let others = count(voters.iter().filter(|it| **it != ordinal));
            let may_leave = if own.is_unusable(is_up(observed, ordinal)) {
                beyond_quorum.is_empty()
            } else if is_member(ordinal) {
                can_admit && !is_withdrawn && others >= sizes.quorum()
            } else {
                own.ledger.is_some_and(Existing::is_going)
            };
            let incarnation = if is_new || is_raised && may_leave {
                voters.retain(|it| *it != ordinal);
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

    pub(crate) fn get(&self, ordinal: u32) -> Option<&Incarnation> {
        self.all.get(&ordinal)
    }

    /// The members whose keys are gone, if they are so many that no quorum can form again.
    pub(crate) fn beyond_quorum(&self) -> &[u32] {
        &self.beyond_quorum
    }
}

impl<'a> Found<'a> {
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
        let number_of = |claim: &Existing| made_for(claim).unwrap_or(last);
        let has_keys = all.iter().any(|(_, claim)| {
            !is_volume_lost(claim) && seated.is_none_or(|it| number_of(claim) <= it)
        });
        // A resource that was applied again may lack the override of a replacement under way.
        let newest = last.max(observed.service.spec.incarnation_of(ordinal));
        let current = all
            .into_iter()
            .max_by_key(|(names, claim)| (!claim.is_going(), names.number() <= newest));
        let (claims, ledger) = current.unzip();
        Self {
            claims: claims
                .or(assigned)
                .unwrap_or_else(|| ClaimNames::new(&service, ordinal, last)),
            ledger,
            number: ledger.map_or(last, number_of),
            pinned: seated,
            has_keys,
        }
    }

    /// Whether no pod can vote with this volume again. A deleted claim lasts as long as its pod.
    fn is_unusable(&self, is_up: bool) -> bool {
        self.ledger
            .is_none_or(|it| is_volume_lost(it) || it.is_going() && !is_up)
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

fn is_up(observed: &Observed, ordinal: u32) -> bool {
    observed.reports.contains_key(&ordinal) || observed.facts().participates(ordinal)
}

/// The members that vote, and that no rollout or replacement is about to stop.
fn voters(observed: &Observed, found: &BTreeMap<u32, Found<'_>>, members: u32) -> Vec<u32> {
    let (facts, pods) = (observed.facts(), observed.pods());
    let turn = observed.status().replacing.map(|it| it.ordinal);
    let is_steady = |ordinal: &u32| {
        found.get(ordinal).is_none_or(|own| {
            pods.get(ordinal).is_some_and(|it| it.ready)
                && own.pinned.is_none_or(|it| own.number <= it)
                && turn != Some(*ordinal)
        })
    };
    let voting = (0..members).filter(|it| facts.participates(*it));
    voting.filter(is_steady).collect()
}

/// Whether the members can be asked to admit a replica now.
fn can_admit(observed: &Observed, pinned: &Pinned) -> bool {
    let attempt = observed.status().app.switch;
    let current = pinned.configuration.as_ref();
    current.is_some_and(|it| it.switch().is_none())
        && !attempt.as_ref().is_some_and(SwitchStatus::is_active)
        && !observed.service.spec.paused
        && super::old_sidecar(observed).is_none()
}

/// Whether the volume behind a claim is gone.
pub(super) fn is_volume_lost(claim: &Existing) -> bool {
    claim.body["status"]["phase"] == "Lost"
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
