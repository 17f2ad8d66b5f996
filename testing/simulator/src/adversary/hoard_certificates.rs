//! Liars that let a batch prepare for themselves alone, keep that to themselves in one view change,
//! and show it in a later one, when another batch has taken its place.
//!
//! The liar that leads proposes to as many as it takes; its accomplices agree to nobody but it.
//! The rest get an empty batch, or they would agree to the one that is passed on to them.

use std::collections::BTreeMap;

use byzantine_consensus::{Batch, Frame, Give, Prepared, ReplicaId, Sequence};

use super::simple::{alters, withholds};
use super::views::claims;
use super::{Attack, Scene};

pub(super) fn hoard_certificates() -> impl Attack {
    // The first proof for each sequence.
    let mut hoard: BTreeMap<Sequence, Prepared> = BTreeMap::new();
    let shows = claims(move |scene, change| {
        for proof in change.prepared.drain(..) {
            hoard.entry(proof.vote.sequence).or_insert(proof);
        }
        let window =
            hoard.range(change.certified().next()..=change.certified() + scene.plan.window);
        let old = window.filter(|(_, proof)| proof.vote.view < change.suspicions.view);
        change.prepared = old.map(|(_, proof)| proof.clone()).collect();
    });
    let hides = withholds(|scene, to, frame| is_secret(scene, to, frame));
    ((distracts(), hides), shows)
}

fn distracts() -> impl Attack {
    alters(|scene, to, frame| {
        if let Frame::PrePrepare(signed, _) = frame
            && scene.is_primary()
            && is_left_out(scene, to)
        {
            *frame = scene.propose(&Batch::empty(signed.body.sequence));
        }
    })
}

fn is_left_out(scene: &Scene<'_>, member: ReplicaId) -> bool {
    let needed = scene.plan.quorum() - scene.plan.liars.len();
    scene.honest().skip(needed).any(|id| id == member)
}

fn is_secret(scene: &Scene<'_>, to: ReplicaId, frame: &Frame) -> bool {
    let hidden = match frame {
        Frame::PrePrepare(..) => !scene.is_primary() && is_left_out(scene, to),
        Frame::Prepare(_) | Frame::Commit(_) | Frame::Give(Give::Prepared(_)) => !scene.is_liar(to),
        _ => false,
    };
    hidden && scene.is_liar(scene.primary())
}
