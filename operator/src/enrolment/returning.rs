//! Enrolments with a service that may have had a first membership, whose `ConfigMap` is missing.
//!
//! Such a service must never get another one: its replicas would go on signing under the old. But
//! only the status and f+1 vouchers prove that there was one. Fewer may all be false, so they
//! choose no membership by themselves, and they delay a new one only until they are replaced.

use byzantine_proof::{Member, Membership, PublicKey, ReplicaId};
use byzantine_resource::Spec;
use kube::ResourceExt as _;

use super::membership;
use super::pins::{Pins, Voucher};
use super::refusal::{Reason, Refusal};
use crate::crd::ByzantineService;

/// On the resource: the digest of the first membership, as its administrator knows it.
const CONFIRM_ANNOTATION: &str = "byzantine.dev/confirm-genesis";

/// Refuses a replica whose volume has another first membership than the status.
pub(super) fn check_genesis(
    service: &ByzantineService,
    genesis: &Membership,
) -> Result<(), Refusal> {
    if recorded(service).is_none_or(|it| it == genesis.digest().to_string()) {
        return Ok(());
    }
    let detail = "this volume belongs to another service of the same name; bind the right volume";
    Err(Refusal::new(Reason::KeyChanged, detail))
}

/// Records a replica's voucher, and pins its keys if the membership lists them.
pub(super) fn vouch(
    service: &ByzantineService,
    pins: &mut Pins,
    member: &Member,
    incarnation: u64,
    genesis: &Membership,
) -> Result<(), Refusal> {
    if genesis.member(member.id) == Some(member) {
        match pins.pin(member, incarnation) {
            Err(refusal) if refusal.reason != Reason::KeyChanged => return Err(refusal),
            // An empty volume may have enrolled before this one was bound in its place.
            _ => {}
        }
    }
    // A member that waits for its replacement still vouches, but it has to do so again.
    let wanted = service.spec.incarnation_of(member.id.0.into());
    pins.vouch(member.id, wanted, genesis);
    Ok(())
}

/// Whether f+1 replicas vouch for a membership, or all that run here if they are fewer.
///
/// # Errors
/// [`Reason::KeyChanged`]: they are fewer, and nothing but their word speaks for it.
pub(super) fn is_confirmed(
    service: &ByzantineService,
    pins: &Pins,
    genesis: &Membership,
) -> Result<bool, Refusal> {
    let (spec, digest) = (&service.spec, genesis.digest().to_string());
    let vouchers = count(spec, pins, &digest);
    if vouchers > faults(spec) {
        return Ok(true);
    }
    if vouchers < spec.local(spec.replica_count()).count() {
        return Ok(false);
    }
    if recorded(service) == Some(digest.as_str())
        || service.annotations().get(CONFIRM_ANNOTATION) == Some(&digest)
        || agrees_with_spec(service, pins, genesis)
    {
        return Ok(true);
    }
    let detail = format!(
        "the first membership on this volume has other keys or sizes than spec.members and the \
         enrolled replicas, and f or fewer replicas vouch for it. If the service has run before, \
         ask another member's administrator for status.membership.genesis, and set the annotation \
         {CONFIRM_ANNOTATION} to it. If it is new, this replica is faulty or has another \
         service's volume: increase its incarnation in spec.overrides, and delete its claims \
         and pod"
    );
    Err(Refusal::new(Reason::KeyChanged, detail))
}

/// Pins the keys of a replica with an empty volume, which ends what it has vouched for before.
///
/// # Errors
/// [`Reason::Unavailable`]: the service has had a first membership for certain. It is being
/// restored, and keys that were pinned now would pass for those of a member.
pub(super) fn pin_empty(
    service: &ByzantineService,
    pins: &mut Pins,
    member: &Member,
    incarnation: u64,
) -> Result<(), Refusal> {
    let spec = &service.spec;
    let ids = pins.vouchers().map(|it| it.id);
    let ended = ids.filter(|id| *id == member.id || !is_local(spec, *id));
    for id in ended.collect::<Vec<_>>() {
        pins.forget_voucher(id);
    }
    let is_proven = |it: Voucher<'_>| count(spec, pins, it.digest) > faults(spec);
    if recorded(service).is_some() || pins.vouchers().any(is_proven) {
        let detail = "this replica's volume is empty, but the service has had members before, and \
            f+1 of their volumes must confirm that membership. If fewer remain, restore a backup, \
            or delete the resource and its claims to start a new service";
        return Err(Refusal::new(Reason::Unavailable, detail));
    }
    pins.pin(member, incarnation)
}

/// Refuses to make a new membership while a replica vouches for another: it may be the only
/// survivor. That gives a faulty one no power, since a new service needs the keys of all.
pub(super) fn check_new(pins: &Pins) -> Result<(), Refusal> {
    let Some(Voucher { id, .. }) = pins.vouchers().next() else {
        return Ok(());
    };
    let detail = format!(
        "this replica's keys are pinned, but replica {id} reports that the service has had members \
         before. If so, f+1 of their volumes must confirm that membership: bind them again, or \
         restore a backup. To start a new service, increase the incarnation of replica {id} in \
         spec.overrides, and delete its claims and pod"
    );
    Err(Refusal::new(Reason::Unavailable, detail))
}

/// How many of the replicas that the spec has now vouch for the membership with this digest.
fn count(spec: &Spec, pins: &Pins, digest: &str) -> usize {
    let is_current = |it: &Voucher<'_>| {
        is_local(spec, it.id) && it.incarnation >= spec.incarnation_of(it.id.0.into())
    };
    let current = pins.vouchers().filter(is_current);
    current.filter(|it| it.digest == digest).count()
}

/// The f of the spec. The replicas choose the f of the membership, so that cannot be the threshold.
fn faults(spec: &Spec) -> usize {
    usize::try_from(spec.fault_tolerance).unwrap_or(usize::MAX)
}

fn is_local(spec: &Spec, id: ReplicaId) -> bool {
    let mut local = spec.local(spec.replica_count());
    local.any(|it| it == u32::from(id.0))
}

/// Whether a membership has the spec's sizes, its keys for every remote replica, and the pinned
/// keys of the local ones. A local replica that was replaced since has none pinned.
fn agrees_with_spec(service: &ByzantineService, pins: &Pins, genesis: &Membership) -> bool {
    let keys = |ordinal: u32| {
        let id = ReplicaId(u8::try_from(ordinal).ok()?);
        let Some(remote) = service.spec.remote(ordinal) else {
            return pins.first_keys(id).or_else(|| genesis.member(id).cloned());
        };
        let keys = remote.keys.as_ref()?;
        let key = |text: &str| PublicKey::from_base64(text).ok();
        Some(Member {
            id,
            vote: key(&keys.vote)?,
            cosigner: key(&keys.cosigner)?,
            link: key(&keys.link)?,
        })
    };
    let members: Option<Vec<Member>> = (0..service.spec.replica_count()).map(keys).collect();
    let expected = members.and_then(|it| membership::complete(service, it).ok());
    expected.as_ref() == Some(genesis)
}

fn recorded(service: &ByzantineService) -> Option<&str> {
    let membership = service.status.as_ref()?.membership.as_ref()?;
    Some(membership.genesis.as_str()).filter(|it| !it.is_empty())
}
