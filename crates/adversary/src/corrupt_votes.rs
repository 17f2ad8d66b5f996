//! A replica whose votes reach some peers damaged, as do those of others that it passes on. The
//! peers must blame the sender of the damage, not the signer of what was damaged.

use byzantine_base::runtime::interposer::Interposer;
use byzantine_base::runtime::interposer::{Outbound, Outgoing};
use byzantine_consensus::{Frame, Give};
use byzantine_proof::Signature;

use crate::Seed;
use crate::rewrite::{another, for_each_peer};

/// Damages signatures for one third of the peers, and digests for another.
pub(crate) struct CorruptVotes(pub(crate) Seed);

impl Interposer for CorruptVotes {
    fn outbound(&self, outbound: &Outbound<'_>) -> Vec<Outgoing> {
        let Self(Seed(seed)) = self;
        for_each_peer(outbound, |place| {
            let mut frame = outbound.frame.clone();
            match seed.wrapping_add(place) % 3 {
                0 => {}
                1 => damage_signatures(&mut frame),
                _ => damage_digest(&mut frame),
            }
            vec![frame]
        })
    }
}

fn damage_signatures(frame: &mut Frame) {
    match frame {
        Frame::PrePrepare(vote, _) | Frame::Prepare(vote) => flip(&mut vote.signature),
        Frame::Give(Give::Prepared(proof)) => {
            proof.signatures.iter_mut().for_each(|(_, it)| flip(it));
        }
        _ => {}
    }
}

fn damage_digest(frame: &mut Frame) {
    match frame {
        Frame::PrePrepare(vote, _) | Frame::Prepare(vote) => vote.body = another(vote.body),
        Frame::Commit(vote) => *vote = another(*vote),
        Frame::Give(Give::Prepared(proof)) => proof.vote = another(proof.vote),
        _ => {}
    }
}

fn flip(signature: &mut Signature) {
    let mut bytes = *signature.as_bytes();
    bytes[0] ^= 1;
    *signature = Signature::from_bytes(bytes);
}

#[cfg(test)]
mod tests {
    use byzantine_consensus::{Prepared, ReplicaId};

    use super::*;
    use crate::rewrite::scene;

    #[test]
    fn one_peer_hears_the_truth_one_a_bad_signature_one_a_bad_digest() {
        let vote = scene::vote();
        let heard = scene::heard(&CorruptVotes(Seed(0)), &Frame::Prepare(vote));
        let intact = heard.iter().map(|frame| match frame {
            Frame::Prepare(it) => (it.signature == vote.signature, it.body == vote.body),
            _ => panic!("a PREPARE"),
        });
        assert!(intact.eq([(true, true), (false, true), (true, false)]));
    }

    #[test]
    fn what_it_passes_on_is_damaged_too() {
        let proof = Frame::Give(Give::Prepared(Prepared {
            vote: scene::vote().body,
            signatures: vec![(ReplicaId(1), Signature::from_bytes([7; 64]))],
        }));
        let heard = scene::heard(&CorruptVotes(Seed(0)), &proof);
        assert!(heard.iter().map(|it| *it == proof).eq([true, false, false]));
    }
}
