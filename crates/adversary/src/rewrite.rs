//! What all faults on the wire share: frames of which each peer gets its own.

use byzantine_base::runtime::interposer::{Outbound, Outgoing};
use byzantine_consensus::{Digest, Frame, Vote};

/// Sends each recipient what `rewrite` makes for its place among the other members.
pub(crate) fn for_each_peer(
    outbound: &Outbound<'_>,
    rewrite: impl Fn(u64) -> Vec<Frame>,
) -> Vec<Outgoing> {
    let told = outbound.peers.iter().flat_map(|peer| {
        let place = u64::from(peer.0) - u64::from(*peer > outbound.own);
        let frames = rewrite(place).into_iter();
        frames.map(|frame| Outgoing::now(*peer, frame.encode()))
    });
    told.collect()
}

/// A vote for a batch that nobody proposed.
pub(crate) fn another(vote: Vote) -> Vote {
    let digest = Digest::of(vote.digest.as_bytes());
    Vote { digest, ..vote }
}

/// The replicas, messages and keys of the tests. Replica 0 is the faulty replica.
#[cfg(test)]
pub(crate) mod scene {
    use std::sync::Arc;

    use byzantine_base::runtime::interposer::Interposer;
    use byzantine_consensus::{
        Batch, Content, Keys, Members, RequestId, Sequence, Signed, UnixMillis, View,
    };
    use byzantine_proof::{Membership, ReplicaId, SecretKey};

    use super::*;

    /// The members of the proof format's test vectors.
    pub(crate) fn members() -> Members {
        let membership = Membership::parse(include_str!("../../proof/vectors/membership.txt"));
        let membership = membership.unwrap();
        let seed = Digest::of(b"byzantine test vector, vote key of r0");
        let key = || SecretKey::from_seed(seed.as_bytes());
        let keys = Keys::new(membership.clone(), key(), key());
        Members::new(&membership, Arc::new(keys))
    }

    pub(crate) fn batch() -> Batch {
        let ids = [b"one", b"two"].map(|name| RequestId(Digest::of(name)));
        let (sequence, time) = (Sequence(1), UnixMillis(1_000));
        let content = Content::Requests {
            time,
            ids: ids.into(),
        };
        Batch { sequence, content }
    }

    /// The faulty replica's vote for that batch.
    pub(crate) fn vote() -> Signed<Vote> {
        let vote = Vote {
            view: View(0),
            sequence: batch().sequence,
            digest: batch().id().digest,
        };
        members().sign(ReplicaId(0), vote)
    }

    /// What a faulty replica makes of a frame for all.
    pub(crate) fn sent(faulty: &impl Interposer, frame: &Frame) -> Vec<Outgoing> {
        faulty.outbound(&Outbound {
            own: ReplicaId(0),
            peers: &[1, 2, 3].map(ReplicaId),
            frame,
            members: &members(),
        })
    }

    /// The frames that a peer decodes after the faulty replica has rewritten `frame`.
    pub(crate) fn heard(faulty: &impl Interposer, frame: &Frame) -> Vec<Frame> {
        let sent = sent(faulty, frame).into_iter();
        sent.map(|it| Frame::decode(&it.frame).unwrap()).collect()
    }
}
