//! A membership of four, with keys that tests can derive.

use byzantine_proof::{Member, Membership, ReplicaId, SecretKey, ServiceName};

/// The vote key of a member.
pub fn key(member: u8) -> SecretKey {
    SecretKey::from_seed(&[member; 32])
}

/// Four members, whose vote keys are those of [`key`].
pub fn membership(epoch: u64) -> Membership {
    let member = |id: u8| Member {
        id: ReplicaId(id),
        vote: key(id).public_key(),
        cosigner: key(id + 10).public_key(),
        link: key(id + 20).public_key(),
    };
    let service = ServiceName::new("shop", "default", "cluster.local").unwrap();
    Membership::new(service, epoch, 1, 3, (0..4).map(member).collect()).unwrap()
}
