//! The membership of the migrated service.
//!
//! The new log has other leaves than the old one, so signing it under the old origin would be
//! equivocation. The origin is derived from the membership, and the membership is changed by
//! exchanging each replica's vote key with its cosigner key. Every replica can derive it without
//! learning anything from the others, and it is again epoch 0, as the operator expects.
//!
//! No old signature becomes valid in its new role: a vote key signs 32-byte digests, and a
//! cosigner key signs longer texts.

use std::mem::swap;

use byzantine_proof::{Membership, ReplicaId};
use byzantine_store::keystore::Keystore;

/// The membership that follows `old`.
pub(crate) fn successor(old: &Membership) -> Membership {
    let mut members = old.members().to_vec();
    for member in &mut members {
        swap(&mut member.vote, &mut member.cosigner);
    }
    let small = |size| u8::try_from(size).expect("a membership has at most 32 members");
    let (faults, quorum) = (small(old.f()), small(old.reply_quorum()));
    Membership::new(old.service().clone(), old.epoch(), faults, quorum, members)
        .expect("the sizes and the set of keys are those of a valid membership")
}

/// The member of `membership` that holds exactly these keys.
pub(crate) fn holder(membership: &Membership, keys: &Keystore) -> Option<ReplicaId> {
    let mut ids = membership.ids();
    ids.find(|id| membership.member(*id) == Some(&keys.member(*id)))
}

#[cfg(test)]
pub(crate) mod tests {
    use byzantine_proof::{SecretKey, ServiceName};

    use super::*;

    /// Four members that tolerate one fault, and their keys.
    pub(crate) fn membership() -> (Membership, Vec<Keystore>) {
        let keystore = |replica: u8| {
            let key = |role: u8| SecretKey::from_seed(&[3 * replica + role; 32]);
            let (vote, cosigner, link) = (key(0), key(1), key(2));
            Keystore {
                vote,
                cosigner,
                link,
            }
        };
        let keys: Vec<_> = (0..4).map(keystore).collect();
        let members = (0..).zip(&keys).map(|(id, it)| it.member(ReplicaId(id)));
        let service = ServiceName::parse("a.b.c").unwrap();
        let membership = Membership::new(service, 0, 1, 3, members.collect());
        (membership.unwrap(), keys)
    }
}
