//! A replica whose VIEW-CHANGEs, NEW-VIEWs, proofs and PROMISEs are wrong in one place each.

use byzantine_consensus::{Frame, Give, NewView, Promise, ReplicaId, ViewChange};
use byzantine_proof::Signature;

use super::false_entries::corrupt_checkpoint;
use super::simple::alters;
use super::{Attack, Scene};

pub(super) fn forged_views() -> impl Attack {
    alters(|scene, _, frame| match frame {
        _ if scene.random.chance(200) => {}
        Frame::ViewChange(signed) => forge_view_change(scene, &mut signed.body),
        Frame::NewView(signed) => forge_new_view(scene, &mut signed.body),
        Frame::Promise(signed) => forge_promise(scene, &mut signed.body),
        Frame::Give(Give::Prepared(proof)) => forge_quorum(scene, &mut proof.signatures),
        Frame::Give(Give::Suspicions(all)) => forge_quorum(scene, &mut all.signatures),
        _ => {}
    })
}

fn forge_view_change(scene: &mut Scene<'_>, change: &mut ViewChange) {
    match (
        scene.random.below(7),
        change.prepared.first_mut(),
        &mut change.checkpoint,
    ) {
        (0, Some(first), _) => forge_quorum(scene, &mut first.signatures),
        (1, Some(first), _) => first.vote.view = change.suspicions.view.next(),
        (2, Some(first), _) => change.prepared = vec![first.clone(); 2],
        (3, Some(_), checkpoint) => *checkpoint = None,
        (..6, _, Some(checkpoint)) => corrupt_checkpoint(scene, checkpoint),
        _ => forge_quorum(scene, &mut change.suspicions.signatures),
    }
}

fn forge_new_view(scene: &mut Scene<'_>, opening: &mut NewView) {
    let place = scene.random.place(opening.view_changes.len());
    let one = &mut opening.view_changes[place];
    match scene.random.below(5) {
        0 => one.sender = scene.anyone(),
        1 => one.body.prepared.clear(),
        2 => opening.view.0 += scene.plan.options.members as u64,
        3 => opening.view_changes.truncate(1),
        _ => {
            forge_view_change(scene, &mut one.body);
            scene.own(one);
        }
    }
}

fn forge_promise(scene: &mut Scene<'_>, promise: &mut Promise) {
    match (scene.random.below(4), promise.answers.first_mut()) {
        (0, Some(first)) => first.fields = first.leaf.clone(),
        (1, Some(first)) => promise.answers = vec![first.clone(); 2],
        (2, _) => promise.leaves.resize(256, None),
        _ => promise.leaves.clear(),
    }
}

/// Too few, one twice, in another's name, or in the name of no member.
fn forge_quorum(scene: &mut Scene<'_>, signatures: &mut Vec<(ReplicaId, Signature)>) {
    match scene.random.below(4) {
        0 => signatures.truncate(signatures.len() - 1),
        1 => signatures[1] = signatures[0],
        2 => signatures[1].1 = signatures[0].1,
        _ => signatures[1].0 = ReplicaId(u8::MAX),
    }
}
