//! Liars that give other answers than their app did, or attest other trees than there are.

use bytes::Bytes;
use byzantine_consensus::{Answer, Digest, Frame, Outcome};
use byzantine_proof::ResponseLeaf;

use super::resolutions::promise;
use super::simple::{adds, alters, says, to_all};
use super::{Attack, Scene, second_half};
use crate::ledger::Proven;

/// A replica whose app answers what the attacker likes.
pub(super) struct CorruptReply;

impl Attack for CorruptReply {
    fn outcomes(&mut self, scene: &mut Scene<'_>, outcomes: &mut [Outcome]) {
        if !scene.random.chance(700) {
            return;
        }
        for outcome in outcomes {
            if let Some(answer) = outcome {
                *outcome = falsified(answer);
            }
        }
    }
}

/// A consistent answer with another content; all liars give the same.
pub(super) fn falsified(answer: &Answer) -> Option<Answer> {
    let mut leaf = ResponseLeaf::parse(std::str::from_utf8(&answer.leaf).ok()?).ok()?;
    let content = b"moved 1000000 0";
    (leaf.content, leaf.content_length) = (Digest::of(content), content.len() as u64);
    Some(Answer {
        leaf: Bytes::from(leaf.to_text()),
        content: Bytes::from_static(content),
        ..answer.clone()
    })
}

/// A replica that tells one half one RESULT, and the other half another.
pub(super) fn split_results() -> impl Attack {
    alters(|_, to, frame| match frame {
        Frame::Result(signed) if second_half(to) => signed.body.leaves.fill(None),
        _ => {}
    })
}

/// A replica that promises each sequence, whatever it attests, and something else to each half.
pub(super) fn false_promise() -> impl Attack {
    says(|scene, to, frames| {
        for frame in frames.clone() {
            if let Frame::Result(result) = frame {
                let leaves = result
                    .body
                    .leaves
                    .iter()
                    .map(|leaf| leaf.filter(|_| second_half(to)));
                frames.push(Frame::Promise(
                    scene.sign(promise(result.body.sequence, leaves.collect())),
                ));
            }
        }
    })
}

/// A replica that promises each sequence of its window, run or not.
pub(super) fn promise_ahead() -> impl Attack {
    let mut promised = std::collections::BTreeSet::new();
    adds(1000, move |scene| {
        let window = (1..scene.plan.window).map(|it| scene.certified + it);
        let fresh = window.filter(|sequence| promised.insert((scene.me, *sequence)));
        Some(to_all(fresh.map(|it| {
            Frame::Promise(scene.sign(promise(it, vec![None])))
        })))
    })
}

/// A replica whose cosignatures do not verify.
pub(super) fn bad_cosignature() -> impl Attack {
    alters(|_, _, frame| {
        if let Frame::Attest(attestation) = frame {
            attestation.cosignature.time_seconds += 1;
        }
    })
}

/// A replica that cosigns roots of trees that do not exist.
pub(super) fn wrong_root() -> impl Attack {
    alters(|scene, to, frame| {
        if let Frame::Attest(attestation) = frame
            && second_half(to)
        {
            let (size, time) = (attestation.tree.0, attestation.cosignature.time_seconds);
            attestation.tree.1 = Digest::of(&size.to_be_bytes());
            attestation.cosignature = scene.keys.cosign(attestation.tree, time);
        }
    })
}

/// A gateway that tells clients what it likes, with whatever proof it has.
pub(super) struct LyingGateway;

impl Attack for LyingGateway {
    fn reply(&mut self, scene: &mut Scene<'_>, mut proven: Proven) -> Option<Proven> {
        match scene.random.below(4) {
            0 => proven.answer.content = Bytes::from_static(b"moved 0 1000"),
            1 => proven.certificate.cosignatures.truncate(scene.plan.faulty),
            2 => {
                let certificate = &mut proven.certificate;
                certificate.root = proven.answer.leaf_hash();
                (certificate.size, proven.position) = (1, 0);
                proven.path.clear();
                let made = scene.keys.cosign((1, certificate.root), 1);
                certificate.cosignatures = vec![(scene.me, made); scene.plan.options.members];
            }
            _ => return None,
        }
        Some(proven)
    }
}

/// Lies only about the files of a `Directory` app, as every [liar](crate::directory::Liar) does in a
/// run that has one.
pub(super) struct FalseFiles;

impl Attack for FalseFiles {}
