//! Liars that let a batch prepare for themselves alone, keep that to themselves in one view change,
//! and show it in a later one, when another batch has taken its place.
//!
//! The liar that leads proposes to as many as it takes; its accomplices agree to nobody but it.

use std::collections::BTreeMap;

use byzantine_consensus::{Frame, Give, Prepared, ReplicaId, Sequence};

use super::simple::withholds;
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
    (
        withholds(|scene, to, frame| is_secret(scene, to, frame)),
        shows,
    )
}

fn is_secret(scene: &Scene<'_>, to: ReplicaId, frame: &Frame) -> bool {
    let needed = scene.plan.quorum() - scene.plan.liars.len();
    let hidden = match frame {
        Frame::PrePrepare(..) => scene.honest().skip(needed).any(|id| id == to),
        Frame::Prepare(_) | Frame::Commit(_) | Frame::Give(Give::Prepared(_)) => !scene.is_liar(to),
        _ => false,
    };
    hidden && scene.is_liar(scene.primary())
}
