//! The members, and signatures that are hashes: hundreds of times as quick as curves.

use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use byzantine_consensus::{Authority, Digest, ReplicaId, Subject, TreeHead};
use byzantine_proof::{Member, Membership, SecretKey, ServiceName, Signature};

use super::replica_id;

/// The `Authority` of one member, which counts its work.
pub struct Seal {
    owner: ReplicaId,
    /// Each epoch has other keys.
    epoch: u8,
    signatures: AtomicUsize,
    checks: AtomicUsize,
}

impl Seal {
    pub(super) fn new(id: usize) -> Self {
        Self {
            owner: replica_id(id),
            epoch: 0,
            signatures: 0.into(),
            checks: 0.into(),
        }
    }

    pub(super) fn in_epoch(&self, epoch: u64) -> Self {
        Self {
            epoch: epoch.try_into().unwrap(),
            ..Self::new(self.owner.0.into())
        }
    }

    pub fn signatures(&self) -> usize {
        self.signatures.load(Relaxed)
    }

    pub fn checks(&self) -> usize {
        self.checks.load(Relaxed)
    }
}

impl Authority for Seal {
    fn sign(&self, subject: Subject) -> Signature {
        self.signatures.fetch_add(1, Relaxed);
        signature(self.owner, self.epoch, subject)
    }

    fn verify(&self, sender: ReplicaId, subject: Subject, claimed: &Signature) -> bool {
        self.checks.fetch_add(1, Relaxed);
        *claimed == signature(sender, self.epoch, subject)
    }
}

fn checkpoint((size, root): TreeHead, time: u64) -> Digest {
    Digest::tagged(
        "checkpoint",
        &[&size.to_be_bytes(), &time.to_be_bytes(), root.as_bytes()],
    )
}

fn signature(by: ReplicaId, epoch: u8, subject: Subject) -> Signature {
    let digest = match subject {
        Subject::Message(digest) => digest,
        Subject::Checkpoint(tree, time) => checkpoint(tree, time),
        Subject::Read(leaf) => Digest::tagged("read", &[leaf.as_bytes()]),
    };
    let mut bytes = [by.0; 64];
    bytes[..32].copy_from_slice(digest.as_bytes());
    bytes[63] ^= epoch;
    Signature::from_bytes(bytes)
}

pub(super) fn service() -> ServiceName {
    ServiceName::new("counter", "default", "cluster.local").unwrap()
}

pub(super) fn membership(members: usize, faults: usize, epoch: u64) -> Membership {
    let member = |id: ReplicaId| {
        let key = |kind| {
            let mut seed = [id.0 * 3 + kind; 32];
            seed[0] ^= u8::try_from(epoch).unwrap();
            SecretKey::from_seed(&seed).public_key()
        };
        Member {
            id,
            vote: key(1),
            cosigner: key(2),
            link: key(3),
        }
    };
    let members = (0..members).map(replica_id).map(member).collect();
    let faults = u8::try_from(faults).unwrap();
    Membership::new(service(), epoch, faults, 2 * faults + 1, members).unwrap()
}
