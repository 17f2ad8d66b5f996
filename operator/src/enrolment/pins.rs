//! The public keys that are pinned until a membership lists them: one `ConfigMap` of the service,
//! changed only by writers that have seen its last state.

use std::collections::{BTreeMap, BTreeSet};

use byzantine_proof::{Configuration, Member, Membership, PublicKey, ReplicaId};
use k8s_openapi::api::core::v1::ConfigMap;
use serde::{Deserialize, Serialize};

use super::refusal::{Reason, Refusal};

/// What is pinned for one replica, as JSON in the `ConfigMap`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Pin {
    pub(crate) incarnation: u64,
    pub(crate) vote_public_key: String,
    cosigner_public_key: String,
    link_public_key: String,
    /// For a [`Candidate`]: the epoch during which it was enrolled.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    epoch: Option<u64>,
}

/// Keys that are offered for the next epoch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Candidate {
    /// The keys of a replica that is not a member.
    Joining,
    /// The keys that a member rotates to.
    Next,
}

impl Candidate {
    fn key(self, id: ReplicaId) -> String {
        match self {
            Self::Joining => format!("joining-{id}"),
            Self::Next => format!("next-{id}"),
        }
    }
}

/// A replica's claim that its volume has a first membership.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Voucher<'a> {
    pub(super) id: ReplicaId,
    /// The membership's digest.
    pub(super) digest: &'a str,
    /// The incarnation that the spec had for the replica when it last made the claim.
    pub(super) incarnation: u64,
}

/// All pins of a service.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Pins(BTreeMap<String, String>);

impl From<BTreeMap<String, String>> for Pins {
    fn from(data: BTreeMap<String, String>) -> Self {
        Self(data)
    }
}

impl Pins {
    pub(crate) fn of(map: &ConfigMap) -> Self {
        Self(map.data.clone().unwrap_or_default())
    }

    /// As the `ConfigMap` holds them.
    pub(crate) fn data(&self) -> BTreeMap<String, String> {
        self.0.clone()
    }

    /// Pins a replica's keys. Another incarnation of the replica is another replica: until the
    /// membership is made, its keys may take the place of those that were lost.
    pub(super) fn pin(&mut self, member: &Member, incarnation: u64) -> Result<(), Refusal> {
        let new = Pin::new(member, incarnation);
        match self.pinned(member.id)? {
            Some(old) if old.has_keys_of(&new) => Ok(()),
            Some(old) if old.incarnation >= incarnation => Err(key_changed(member.id)),
            _ => self.insert(key(member.id), member, &new),
        }
    }

    /// Pins keys for the epoch after `epoch`, once for each incarnation.
    pub(super) fn offer(
        &mut self,
        candidate: Candidate,
        member: &Member,
        epoch: u64,
        incarnation: u64,
    ) -> Result<(), Refusal> {
        match self.candidate(candidate, member.id, epoch, incarnation) {
            Some(old) if old == *member => Ok(()),
            Some(_) => Err(key_changed(member.id)),
            None => {
                let new = Pin {
                    epoch: Some(epoch),
                    ..Pin::new(member, incarnation)
                };
                self.insert(candidate.key(member.id), member, &new)
            }
        }
    }

    /// The keys that this incarnation has offered during that epoch.
    pub(crate) fn candidate(
        &self,
        candidate: Candidate,
        id: ReplicaId,
        epoch: u64,
        incarnation: u64,
    ) -> Option<Member> {
        let pin = self.read(&candidate.key(id)).ok()??;
        let current = pin.epoch == Some(epoch) && pin.incarnation == incarnation;
        pin.member(id).ok().filter(|_| current)
    }

    /// The incarnation whose keys a member has. Seats record it from the first replacement on.
    pub(crate) fn incarnation(&self, current: Option<&Configuration>, ordinal: u32) -> Option<u64> {
        let id = u8::try_from(ordinal).ok()?;
        let seat = current.and_then(|it| it.seats().get(usize::from(id)));
        match seat.map_or(0, |it| it.incarnation) {
            0 => Some(self.pinned(ReplicaId(id)).ok()??.incarnation),
            seated => Some(seated),
        }
    }

    /// The keys that a replica has enrolled for epoch 0.
    pub(crate) fn first_keys(&self, id: ReplicaId) -> Option<Member> {
        self.pinned(id).ok()??.member(id).ok()
    }

    /// The digests that `byz recover` has recorded. A replica that joins needs all of them.
    pub(super) fn recoveries(&self) -> Vec<String> {
        byzantine_resource::names::recoveries(&self.0)
    }

    /// Whether a replica claims to have a first membership on its volume.
    pub(crate) fn has_vouchers(&self) -> bool {
        self.vouchers().next().is_some()
    }

    /// Records that a replica claims to have this first membership on its volume.
    pub(super) fn vouch(&mut self, id: ReplicaId, incarnation: u64, genesis: &Membership) {
        let values = [genesis.digest().to_string(), incarnation.to_string()];
        self.0.extend(voucher_keys(id).into_iter().zip(values));
    }

    /// Forgets what a replica has claimed.
    pub(super) fn forget_voucher(&mut self, id: ReplicaId) {
        for key in voucher_keys(id) {
            self.0.remove(&key);
        }
    }

    /// All vouchers, by ordinal. One that was stored without an incarnation is of the first.
    pub(super) fn vouchers(&self) -> impl Iterator<Item = Voucher<'_>> {
        (0..=u8::MAX).map(ReplicaId).filter_map(|id| {
            let [digest, incarnation] = voucher_keys(id).map(|key| self.0.get(&key));
            Some(Voucher {
                id,
                digest: digest?,
                incarnation: incarnation.and_then(|it| it.parse().ok()).unwrap_or(1),
            })
        })
    }

    /// Forgets the keys of empty volumes that enrolled before the first membership was restored.
    pub(super) fn forget_non_members(&mut self, genesis: &Membership) {
        for member in genesis.members() {
            let pin = self.pinned(member.id).ok().flatten();
            if pin.is_some_and(|it| !it.has_keys_of(&Pin::new(member, 1))) {
                self.0.remove(&key(member.id));
            }
        }
    }

    fn insert(&mut self, key: String, member: &Member, pin: &Pin) -> Result<(), Refusal> {
        self.check_unused(&key, member)?;
        let text = serde_json::to_string(pin).expect("text and numbers are JSON");
        self.0.insert(key, text);
        Ok(())
    }

    /// The members, if the keys of all `count` replicas are pinned; else who is missing.
    pub(super) fn members(&self, count: u32) -> Result<Result<Vec<Member>, Vec<u8>>, Refusal> {
        let (mut members, mut missing) = (Vec::new(), Vec::new());
        for number in 0..u8::try_from(count).unwrap_or(u8::MAX) {
            let id = ReplicaId(number);
            match self.pinned(id)? {
                Some(pin) => members.push(pin.member(id)?),
                None => missing.push(number),
            }
        }
        Ok(if missing.is_empty() {
            Ok(members)
        } else {
            Err(missing)
        })
    }

    /// All that can be read, by ordinal.
    pub(crate) fn all(&self) -> Vec<(u32, Pin)> {
        let ids = (0..=u8::MAX).map(ReplicaId);
        ids.filter_map(|id| Some((id.0.into(), self.pinned(id).ok()??)))
            .collect()
    }

    /// What is pinned for a replica.
    fn pinned(&self, id: ReplicaId) -> Result<Option<Pin>, Refusal> {
        self.read(&key(id))
    }

    fn read(&self, key: &str) -> Result<Option<Pin>, Refusal> {
        let Some(text) = self.0.get(key) else {
            return Ok(None);
        };
        let pin = serde_json::from_str(text).map_err(|error| {
            let detail = format!("cannot read the pinned entry {key}: {error}");
            Refusal::new(Reason::NameConflict, detail)
        })?;
        Ok(Some(pin))
    }

    fn check_unused(&self, key: &str, member: &Member) -> Result<(), Refusal> {
        let others = self.0.iter().filter(|(name, _)| *name != key);
        let own = [member.vote, member.cosigner, member.link].map(PublicKey::to_base64);
        let distinct: BTreeSet<&String> = own.iter().collect();
        let used = |own: &String| others.clone().any(|(_, text)| text.contains(own));
        if distinct.len() == own.len() && !own.iter().any(used) {
            return Ok(());
        }
        let detail = "one of these keys is already in use; each replica needs three unique keys";
        Err(Refusal::new(Reason::KeyInUse, detail))
    }
}

impl Pin {
    fn new(member: &Member, incarnation: u64) -> Self {
        Self {
            incarnation,
            vote_public_key: member.vote.to_base64(),
            cosigner_public_key: member.cosigner.to_base64(),
            link_public_key: member.link.to_base64(),
            epoch: None,
        }
    }

    fn has_keys_of(&self, other: &Self) -> bool {
        let incarnation = other.incarnation;
        Self {
            incarnation,
            ..self.clone()
        } == *other
    }

    fn member(&self, id: ReplicaId) -> Result<Member, Refusal> {
        Ok(Member {
            id,
            vote: PublicKey::from_base64(&self.vote_public_key)?,
            cosigner: PublicKey::from_base64(&self.cosigner_public_key)?,
            link: PublicKey::from_base64(&self.link_public_key)?,
        })
    }
}

/// Other keys are pinned.
pub(super) fn key_changed(id: ReplicaId) -> Refusal {
    Refusal::new(
        Reason::KeyChanged,
        format!(
            "different keys are pinned for replica {id}: its volume was replaced, or the request \
             is from another party; reattach the volume with which it enrolled, or increase its \
             incarnation in spec.overrides"
        ),
    )
}

fn key(id: ReplicaId) -> String {
    format!("replica-{id}")
}

/// The entries of a voucher's digest and incarnation. Earlier releases know only the first.
fn voucher_keys(id: ReplicaId) -> [String; 2] {
    [format!("genesis-{id}"), format!("voucher-incarnation-{id}")]
}

#[cfg(test)]
mod tests {
    use byzantine_proof::SecretKey;

    use super::*;

    fn member(id: u8, seed: u8) -> Member {
        let key = |kind: u8| SecretKey::from_seed(&[seed ^ (kind << 6); 32]).public_key();
        Member {
            id: ReplicaId(id),
            vote: key(0),
            cosigner: key(1),
            link: key(2),
        }
    }

    #[test]
    fn keys_are_pinned_until_all_are_in() {
        let mut pins = Pins::default();
        for id in 0..4 {
            let missing: Vec<u8> = (id..4).collect();
            assert_eq!(pins.members(4).unwrap(), Err(missing));
            pins.pin(&member(id, id), 1).unwrap();
            let pinned = pins.0.clone();
            pins.pin(&member(id, id), 1).unwrap();
            assert_eq!(pins.0, pinned);
        }
        let members = pins.members(4).unwrap().unwrap();
        assert_eq!(members, (0..4).map(|id| member(id, id)).collect::<Vec<_>>());
    }

    #[test]
    fn pinned_keys_change_with_the_incarnation_only() {
        let mut pins = Pins::default();
        pins.pin(&member(1, 1), 1).unwrap();
        let changed = pins.pin(&member(1, 9), 1).unwrap_err();
        assert_eq!(changed.reason, Reason::KeyChanged);
        pins.pin(&member(1, 9), 2).unwrap();
        let old = pins.pin(&member(1, 1), 1).unwrap_err();
        assert_eq!(old.reason, Reason::KeyChanged);
    }

    #[test]
    fn no_two_replicas_share_a_key() {
        let mut pins = Pins::default();
        pins.pin(&member(1, 1), 1).unwrap();
        let mut thief = member(2, 2);
        thief.link = member(1, 1).vote;
        assert_eq!(pins.pin(&thief, 1).unwrap_err().reason, Reason::KeyInUse);
        let mut lazy = member(3, 3);
        lazy.link = lazy.vote;
        assert_eq!(pins.pin(&lazy, 1).unwrap_err().reason, Reason::KeyInUse);
    }

    #[test]
    fn what_cannot_be_read_is_not_overwritten() {
        let mut pins = Pins(BTreeMap::from([(key(ReplicaId(1)), "{".to_owned())]));
        assert_eq!(
            pins.pin(&member(1, 1), 1).unwrap_err().reason,
            Reason::NameConflict
        );
        assert!(pins.members(4).is_err());
    }
}
