//! Finding conflicts among frames.

use byzantine_consensus::{Frame, Give, Prepared, Results, Sequence, Signed, View, Vote};
use byzantine_evidence::{Evidence, WITNESSED_SEQUENCES, Witness};
use byzantine_proof::{ReplicaId, Signature};

use crate::service::Service;

/// The verdicts at which replica 3 arrives from frames and their senders.
fn verdicts(witness: &mut Witness, frames: &[(u8, Frame)]) -> Vec<String> {
    let (service, mut verdicts) = (Service::new(), Vec::new());
    for (from, frame) in frames {
        for pair in witness.hear(ReplicaId(*from), frame) {
            let evidence = Evidence::double_vote(service.chain.current(), pair);
            verdicts.push(evidence.verify(&service.trust()).unwrap().to_string());
        }
    }
    verdicts
}

fn witness() -> Witness {
    Witness::new(Service::new().members(3), 4)
}

fn proposal(vote: Signed<Vote>) -> Frame {
    Frame::PrePrepare(vote, Vec::new().into())
}

fn forged(vote: Signed<Vote>) -> Signed<Vote> {
    let signature = Signature::from_bytes([7; 64]);
    Signed { signature, ..vote }
}

const CONVICTED: [&str; 1] = ["replica 0 signed two batches for view 0, sequence 7"];

fn votes() -> [Signed<Vote>; 3] {
    ["a", "b", "c"].map(|batch| Service::new().vote(0, (0, 7), batch))
}

#[test]
fn a_forwarded_proposal_convicts_the_primary_once() {
    let [a, b, c] = votes().map(proposal);
    let frames = [(0, a.clone()), (1, a), (2, b), (1, c)];
    assert_eq!(verdicts(&mut witness(), &frames[..2]), [""; 0]);
    assert_eq!(verdicts(&mut witness(), &frames), CONVICTED);
}

#[test]
fn statements_inside_proofs_count() {
    let (service, [a, b, _]) = (Service::new(), votes());
    let proof = Prepared {
        vote: b.body,
        signatures: vec![(b.sender, b.signature)],
    };
    let results = Results(vec![service.result(2, 7, &["b"])]);
    let frames = [
        (0, proposal(a)),
        (2, Frame::Result(service.result(2, 7, &["a"]))),
        (1, Frame::Give(Give::Prepared(proof))),
        (1, Frame::Give(Give::Results(Sequence(7), results))),
    ];
    assert_eq!(
        verdicts(&mut witness(), &frames),
        [CONVICTED[0], "replica 2 signed two results for sequence 7"]
    );
}

#[test]
fn a_forgery_neither_convicts_nor_hides_a_conflict() {
    let [a, b, c] = votes();
    for forgery in [a, b, c].map(forged) {
        for place in 0..2 {
            let mut frames = vec![(0, proposal(a)), (2, proposal(b))];
            frames.insert(place, (1, proposal(forgery)));
            assert_eq!(verdicts(&mut witness(), &frames[..2]), [""; 0]);
            assert_eq!(verdicts(&mut witness(), &frames), CONVICTED);
        }
    }
}

#[test]
fn a_peer_that_forged_a_signature_is_ignored() {
    let [a, b, c] = votes();
    let frames = [(0, a), (1, forged(c)), (1, b)].map(|(from, it)| (from, proposal(it)));
    assert_eq!(verdicts(&mut witness(), &frames), [""; 0]);
}

#[test]
fn a_late_vote_convicts_after_its_sequence_and_view_have_ended() {
    let ([a, b, _], mut witness) = (votes(), witness());
    verdicts(&mut witness, &[(0, proposal(a))]);
    witness.advance(View(1), Sequence(38));
    assert_eq!(verdicts(&mut witness, &[(1, proposal(b))]), CONVICTED);
}

#[test]
fn its_memory_is_bounded_whatever_a_peer_sends() {
    let (mut vote, mut witness) = (votes()[0], witness());
    for position in [100, 200] {
        witness.advance(View(position), Sequence(position));
        for sequence in (0..300).chain([u64::MAX]) {
            for view in (position - 3..position + 3).chain([0, u64::MAX]) {
                (vote.body.view, vote.body.sequence) = (View(view), Sequence(sequence));
                for sender in [0, 1, 2, 3, 4, 255].map(ReplicaId) {
                    witness.hear(ReplicaId(1), &Frame::Prepare(Signed { sender, ..vote }));
                }
            }
        }
        assert_eq!(witness.remembered() as u64, WITNESSED_SEQUENCES * 3 * 4);
    }
}
