//! `ByzzFuzz` (OOPSLA'23): messages that are wrong by one: a view, a sequence, a digest.

use byzantine_consensus::{Batch, Digest, Frame};

use super::simple::alters;
use super::{Attack, vote_of};
use crate::random::Random;

pub(super) fn near_valid() -> impl Attack {
    alters(|scene, _, frame| {
        if scene.random.chance(150) {
            mutate(frame, scene.random);
        }
    })
}

fn mutate(frame: &mut Frame, random: &mut Random) {
    let (step, part) = (random.pick(&[-1, 1]), random.below(3));
    let shift = |number: &mut u64| *number = number.saturating_add_signed(step);
    match (vote_of(frame), part) {
        (Some(vote), 0) => shift(&mut vote.view.0),
        (Some(vote), 1) => shift(&mut vote.sequence.0),
        (Some(vote), _) => vote.digest = Batch::empty(vote.sequence).id().digest,
        (None, _) => {}
    }
    match (frame, part) {
        (Frame::Result(it), 0) => shift(&mut it.body.sequence.0),
        (Frame::Result(it), 1) => it.body.leaves.push(None),
        (Frame::Result(it), _) => _ = it.body.leaves.pop(),
        (Frame::Attest(it), 0) => shift(&mut it.tree.0),
        (Frame::Attest(it), _) => shift(&mut it.sequence.0),
        (Frame::Suspect(it), _) => shift(&mut it.body.view.0),
        (Frame::ViewChange(it), 0) => shift(&mut it.body.suspicions.view.0),
        (Frame::ViewChange(it), _) => _ = it.body.prepared.pop(),
        (Frame::NewView(it), _) => _ = it.body.view_changes.pop(),
        (Frame::Promise(it), _) => shift(&mut it.body.sequence.0),
        (Frame::Status(it), 0) => shift(&mut it.view.0),
        (Frame::Status(it), _) => shift(&mut it.certified.0),
        (Frame::Read(it), _) => shift(&mut it.sequence.0),
        (Frame::ReadResult(it), 0) => shift(&mut it.sequence.0),
        (Frame::ReadResult(it), _) => {
            it.signed = it
                .signed
                .map(|(leaf, made)| (Digest::of(leaf.as_bytes()), made));
        }
        (Frame::Approve(it), _) => *it = Digest::of(it.as_bytes()),
        _ => {}
    }
}
