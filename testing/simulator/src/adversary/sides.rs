//! Liars that make the most of responses that differ, or of a slow replica (rules 87 and 88).

use byzantine_consensus::{Digest, Finding, Frame, Give, ReplicaId, Sequence};

use super::resolutions::promise;
use super::simple::says;
use super::{Attack, Scene};
use crate::plan::QUORUM_BEHAVIOR;

type Leaves = Vec<Option<Digest>>;

/// Supports another correct member in each sequence, and marks all of that member's leaves. In every
/// second sequence, it tells each member that it agrees with it.
pub(super) fn both_sides() -> impl Attack {
    lies(|scene, to, sequence, own| {
        let of = |member| {
            let mut results = scene.heard.results().rev();
            let found = results.find(|it| it.sender == member && it.body.sequence == sequence);
            found.map(|it| it.body.leaves.clone())
        };
        let side = of(scene.chosen(sequence.0)).unwrap_or(own);
        let told = of(to).filter(|_| sequence.0.is_multiple_of(2));
        (told.unwrap_or_else(|| side.clone()), side)
    })
}

/// Differs from everyone, on the first response or on all, and promises that at once with marks.
pub(super) fn false_marks() -> impl Attack {
    lies(|scene, _, sequence, mut leaves| {
        let spoiled = if scene.plan.options.seed.is_multiple_of(3) {
            1
        } else {
            leaves.len()
        };
        let forged = Some(Digest::of(&sequence.0.to_le_bytes()));
        leaves.iter_mut().take(spoiled).for_each(|it| *it = forged);
        (leaves.clone(), leaves)
    })
}

/// Sends its RESULTs around the end of the short wait, or of the long one.
pub(super) struct LateResults;

impl Attack for LateResults {
    fn holds(&mut self, scene: &mut Scene<'_>, frame: &Frame) -> u64 {
        let (Frame::Result(_) | Frame::Give(Give::Results(..))) = frame else {
            return 0;
        };
        let wait = scene
            .random
            .pick(&[scene.plan.request_timeout / 4, scene.plan.app_timeout]);
        wait / 100 * scene.random.between(90, 102)
    }
}

/// Replaces each RESULT by one with the first leaves, and a PROMISE that marks the second ones.
fn lies(
    choose: impl Fn(&Scene<'_>, ReplicaId, Sequence, Leaves) -> (Leaves, Leaves),
) -> impl Attack {
    says(move |scene, to, frames| {
        frames.retain(|it| !matches!(it, Frame::Promise(_) | Frame::Give(Give::Results(..))));
        let mut promises = Vec::new();
        for frame in frames.iter_mut() {
            let Frame::Result(signed) = frame else {
                continue;
            };
            let (mut result, sequence) = (signed.body.clone(), signed.body.sequence);
            let marked;
            (result.leaves, marked) = choose(scene, to, sequence, result.leaves);
            let (marks, mut own) = (
                vec![Finding::Marked; marked.len()],
                promise(sequence, marked),
            );
            if scene.configuration.http().behavior >= QUORUM_BEHAVIOR {
                own = own.with_findings(marks);
            }
            promises.push(Frame::Promise(scene.sign(own)));
            *signed = scene.sign(result);
        }
        frames.append(&mut promises);
    })
}
