//! Replicas that run elsewhere: their keys from the spec, and their health as the local sidecars
//! see it.

use byzantine_proof::{Configuration, Member, Membership, PublicKey, ReplicaId};
use byzantine_resource::Spec;

use super::Situation;
use super::fingerprints::Fingerprints;
use crate::enrolment::{Candidate, first_membership};
use crate::observe::facts::count;
use crate::render;

/// Why the first membership cannot be written yet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum GenesisBlocker {
    /// These local replicas have not enrolled, or report no fingerprint.
    Local(Vec<u32>),
    /// The spec lacks usable keys with a matching fingerprint for these remote replicas.
    Remote(Vec<u32>),
    /// The volumes have a first membership already, which the enrolment server restores.
    Returning,
    /// The keys do not form a membership.
    Invalid(String),
}

impl<'a> Situation<'a> {
    fn spec(&self) -> &'a Spec {
        &self.observed.service.spec
    }

    /// The replicas that have pods here.
    pub fn local(&self) -> impl Iterator<Item = u32> + Clone + use<'a> {
        self.spec().local(self.replicas())
    }

    /// Whether a replica runs elsewhere.
    pub(crate) fn is_remote(&self, ordinal: u32) -> bool {
        self.spec().remote(ordinal).is_some()
    }

    /// Whether the first Secret must be copied from another member. A listed fingerprint shows that
    /// it exists. A new one could name another behavior version, which the replicas would keep.
    pub(crate) fn copies_secret(&self) -> bool {
        let mut members = self.spec().members.iter();
        self.is_remote(0) || members.any(|it| !it.fingerprint.is_empty())
    }

    /// The members that run elsewhere.
    pub(crate) fn remote(&self) -> impl Iterator<Item = u32> + '_ {
        (0..self.sizes.replicas).filter(|it| self.is_remote(*it))
    }

    /// The ready pods, and the remote members that they are connected to.
    pub fn ready(&self) -> u32 {
        let facts = self.observed.facts();
        let pods = count(self.pods.values().filter(|pod| pod.ready));
        let remote = self.remote().filter(|it| facts.participates(*it));
        pods + if pods > 0 { count(remote) } else { 0 }
    }

    /// The keys that the spec lists for a remote replica, unless one is missing or unusable.
    pub(crate) fn listed_keys(&self, ordinal: u32) -> Option<Member> {
        let keys = self.spec().remote(ordinal)?.keys.as_ref()?;
        let key = |text: &str| PublicKey::from_base64(text).ok();
        Some(Member {
            id: id(ordinal),
            vote: key(&keys.vote)?,
            cosigner: key(&keys.cosigner)?,
            link: key(&keys.link)?,
        })
    }

    /// The keys that the current membership lists for a replica.
    pub(crate) fn member_keys(&self, ordinal: u32) -> Option<Member> {
        self.pinned.current()?.member(id(ordinal)).cloned()
    }

    /// The keys that the spec lists for a remote replica, if they are new and may be admitted.
    pub(crate) fn offered_keys(&self, ordinal: u32) -> Option<Member> {
        let keys = self.listed_keys(ordinal)?;
        let is_new = self.member_keys(ordinal).as_ref() != Some(&keys);
        (is_new && Fingerprints::new(self).matches(ordinal)).then_some(keys)
    }

    /// The newest keys of a local replica, and the incarnation under which others list them.
    pub(crate) fn newest_keys(&self, ordinal: u32) -> (Option<Member>, u64) {
        let (pins, wanted) = (&self.pinned.pins, self.spec().incarnation_of(ordinal));
        let Some(current) = self.pinned.current() else {
            return (pins.first_keys(id(ordinal)), 1);
        };
        let offered = |kind| pins.candidate(kind, id(ordinal), current.epoch(), wanted);
        if let Some(joining) = offered(Candidate::Joining) {
            return (Some(joining), wanted);
        }
        let seats = self
            .pinned
            .configuration
            .iter()
            .flat_map(Configuration::seats);
        let seat = (0..).zip(seats).find(|(place, _)| *place == ordinal);
        let keys = offered(Candidate::Next).or_else(|| self.member_keys(ordinal));
        (keys, seat.map_or(1, |(_, it)| it.incarnation.max(1)))
    }

    /// Whether the local keys have been rotated since the status was written, by a quorum that did
    /// not need this operator's approval.
    pub(super) fn was_rotated_by_others(&self) -> bool {
        let status = self.observed.status();
        let approved = status.successor().and_then(|it| it.key_generation);
        if !self.spec().is_distributed() || approved.is_some() {
            return false;
        }
        let pair = status.current_configuration();
        let pair = pair.zip(self.pinned.configuration.as_ref());
        pair.is_some_and(|(old, new)| {
            let mut kept = self.local().map(id).filter(|it| old.keeps(*it, new));
            kept.any(|it| old.membership().member(it) != new.membership().member(it))
        })
    }

    /// The first membership, from the local pins and the spec.
    pub(crate) fn first_membership(&self) -> Result<Membership, GenesisBlocker> {
        let (pins, fingerprints) = (&self.pinned.pins, Fingerprints::new(self));
        if pins.has_vouchers() {
            return Err(GenesisBlocker::Returning);
        }
        let keys = |ordinal: u32| match self.spec().remote(ordinal) {
            Some(_) => self.offered_keys(ordinal),
            None => pins
                .first_keys(id(ordinal))
                .filter(|_| fingerprints.is_reported(ordinal)),
        };
        let missing = (0..self.replicas()).filter(|it| keys(*it).is_none());
        let (remote, local): (Vec<u32>, Vec<u32>) = missing.partition(|it| self.is_remote(*it));
        if !local.is_empty() {
            return Err(GenesisBlocker::Local(local));
        }
        if !remote.is_empty() {
            return Err(GenesisBlocker::Remote(remote));
        }
        let members = (0..self.replicas()).filter_map(keys).collect();
        let membership = first_membership(&self.observed.service, members);
        membership.map_err(|refusal| GenesisBlocker::Invalid(refusal.detail))
    }

    /// Whether a local replica has to restart to learn the address of a remote one.
    pub(crate) fn lacks_address(&self, ordinal: u32, remote: u32) -> bool {
        let assigned = self.revisions.assigned(ordinal);
        let entry = self.spec().remote(remote).zip(assigned);
        entry.is_some_and(|(entry, kept)| {
            render::peer_in(&kept.revision.config, remote).as_ref() != Some(&entry.address)
        })
    }
}

fn id(ordinal: u32) -> ReplicaId {
    ReplicaId(u8::try_from(ordinal).unwrap_or(u8::MAX))
}
