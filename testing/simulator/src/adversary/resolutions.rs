//! Primaries that settle earlier sequences where nothing justifies it, or more than once.

use byzantine_consensus::{
    Content, Digest, Evidence, Promise, Resolution, ResultVote, Results, Sequence, Signed,
};

use super::heard::last_of_each;
use super::rewriting::rewrites;
use super::{Attack, Scene};
use crate::world::replica_id;

/// A primary that settles a sequence again and again, each time by other evidence: in the place
/// of requests, and beside what a RESOLVE is for.
pub(super) fn resolve_again() -> impl Attack {
    rewrites(|scene, batch| {
        let first = batch
            .resolutions()
            .first()
            .map_or(batch.sequence, |it| it.sequence);
        match (newest_resolution(scene, first), &mut batch.content) {
            (Some(again), Content::Resolve(all)) => all.insert(0, again),
            (Some(again), other) if scene.random.chance(300) => {
                *other = Content::Resolve(vec![again]);
            }
            _ => {}
        }
    })
}

/// Evidence for the newest sequence that enough members promised, by some of them. The liar's own
/// PROMISE says that its answers are lost.
pub(super) fn newest_resolution(scene: &mut Scene<'_>, before: Sequence) -> Option<Resolution> {
    let (heard, needed) = (scene.heard, scene.plan.options.members - scene.plan.faulty);
    let promised = heard.promises().map(|it| it.body.sequence);
    let sequence = promised.filter(|it| *it < before).max()?;
    let own = scene.sign(promise(sequence, Vec::new()));
    let mut all = last_of_each(
        heard
            .promises()
            .filter(|it| it.body.sequence == sequence)
            .chain([&own]),
    );
    for _ in 0..all.len().checked_sub(needed)? {
        all.remove(scene.random.place(all.len()));
    }
    let evidence = Evidence::Promises(all);
    Some(Resolution { sequence, evidence })
}

pub(super) const fn promise(sequence: Sequence, leaves: Vec<Option<Digest>>) -> Promise {
    Promise {
        sequence,
        leaves,
        answers: Vec::new(),
    }
}

/// A primary that orders RESOLVEs of all that is open, justified in every way that is none.
pub(super) fn unjustified_resolve() -> impl Attack {
    rewrites(|scene, batch| {
        let open = (scene.certified.next().0..batch.sequence.0).map(Sequence);
        let resolution = |sequence| Resolution {
            sequence,
            evidence: unjustified(scene, sequence),
        };
        let all: Vec<Resolution> = open.map(resolution).collect();
        if !all.is_empty() && scene.random.chance(500) {
            batch.content = Content::Resolve(all);
        }
    })
}

/// Too few, one for many, one in the names of many, or about other sequences.
pub(super) fn unjustified(scene: &mut Scene<'_>, sequence: Sequence) -> Evidence {
    let leaves = vec![Some(Digest::of(b"forged")); 4];
    let promise = scene.sign(promise(sequence, leaves.clone()));
    let result = scene.sign(ResultVote { sequence, leaves });
    let (promises, results) = (scene.heard.promises().rev(), scene.heard.results().rev());
    if scene.random.chance(500) {
        Evidence::Promises(no_quorum(scene, promise, last_of_each(promises)))
    } else {
        Evidence::Results(Results(no_quorum(scene, result, last_of_each(results))))
    }
}

fn no_quorum<T: Clone>(
    scene: &mut Scene<'_>,
    own: Signed<T>,
    old: Vec<Signed<T>>,
) -> Vec<Signed<T>> {
    let needed = scene.plan.options.members - scene.plan.faulty;
    match scene.random.below(4) {
        0 => vec![own],
        1 => vec![own; needed],
        2 => (0..needed)
            .map(replica_id)
            .map(|sender| Signed {
                sender,
                ..own.clone()
            })
            .collect(),
        _ => old.into_iter().take(needed).collect(),
    }
}
