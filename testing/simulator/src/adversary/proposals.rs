//! Primaries that order something else than what came, or tell not everyone the same.

use byzantine_consensus::limits::BATCH_REQUESTS;
use byzantine_consensus::{Batch, Content, Digest, Frame, Give, RequestId};

use super::rewriting::{reorders, rewrites_for};
use super::simple::{adds, follows, to_all, withholds};
use super::votes::prepares_too;
use super::{Attack, second_half};
use crate::plan::MILLISECOND;

/// In milliseconds.
const DAY: u64 = 86_400_000;

/// A primary that leaves out what it does not like: every fourth request.
pub(super) fn censor() -> impl Attack {
    reorders(|_, _, ids| ids.retain(|id| id.0.as_bytes()[0] % 4 != 0))
}

/// A primary that chooses where restart points lie: it orders nothing in place of half its batches.
pub(super) fn empty_batches() -> impl Attack {
    reorders(|scene, _, ids| {
        if scene.random.chance(500) {
            ids.clear();
        }
    })
}

/// A primary that names a request which nobody ever sent.
pub(super) fn invent_request() -> impl Attack {
    reorders(|scene, time, ids| {
        if scene.random.chance(300) {
            ids.push(RequestId(Digest::of(&time.0.to_be_bytes())));
        }
    })
}

/// A primary that turns the order within each batch around.
pub(super) fn reorder_clients() -> impl Attack {
    reorders(|_, _, ids| ids.reverse())
}

/// A primary that proposes times far ahead, and times that go back a little.
pub(super) fn wrong_time() -> impl Attack {
    reorders(|scene, time, _| time.0 = scene.random.pick(&[time.0 + 2 * DAY, time.0 - 150, time.0]))
}

/// A primary that repeats its last timestamp, leaves one millisecond after it, or moves it as far
/// either way as backups accept.
pub(super) fn skew_times() -> impl Attack {
    let mut last = None;
    reorders(move |scene, time, _| {
        let (own, bound) = (time.0, scene.plan.clock_bound / MILLISECOND);
        let before = last.unwrap_or(own);
        let (early, late) = (scene.clock.0 - bound, scene.clock.0 + bound);
        time.0 = scene
            .random
            .pick(&[before, before, before + 1, before + 1, early, late, own]);
        last = Some(time.0);
    })
}

/// A primary that proposes last week's time, at which no end of a key has come yet.
pub(super) fn last_week() -> impl Attack {
    reorders(|_, time, _| time.0 -= 7 * DAY)
}

/// A primary that orders once more what was ordered before, beside what is new.
pub(super) fn replay_batch() -> impl Attack {
    reorders(|scene, _, ids| name_again(ids, scene.heard.batches()))
}

/// A primary that names again what it proposed just before, and gives the bodies of it.
pub(super) fn repeat_recent() -> impl Attack {
    let names = reorders(|scene, _, ids| name_again(ids, scene.heard.batches().rev().take(2)));
    let bodies = adds(300, |scene| {
        let bodies = scene.heard.requests().rev().take(24).cloned();
        scene
            .is_primary()
            .then(|| to_all([Frame::Give(Give::Bodies(bodies.collect()))]))
    });
    (names, bodies)
}

fn name_again(ids: &mut Vec<RequestId>, earlier: impl Iterator<Item = Batch>) {
    for id in earlier.flat_map(|batch| batch.requests().to_vec()) {
        if ids.len() < BATCH_REQUESTS && !ids.contains(&id) {
            ids.push(id);
        }
    }
}

/// A primary that proposes one batch to one half, and another to the other half.
pub(super) fn equivocate() -> impl Attack {
    rewrites_for(second_half, |_, batch| match &mut batch.content {
        Content::Requests { time, .. } => time.0 += 1,
        other => *other = Content::Empty,
    })
}

/// The same, and then it agrees to both and commits both. It lets go of its view now and then, so
/// that what is half done is looked at again.
pub(super) fn prepare_both() -> impl Attack {
    let falters = withholds(|scene, _, frame| {
        matches!(frame, Frame::PrePrepare(..)) && scene.random.chance(100)
    });
    let commits = follows(|frame| match frame {
        Frame::PrePrepare(signed, _) => Some(Frame::Commit(signed.body)),
        _ => None,
    });
    ((equivocate(), falters), (prepares_too(), commits))
}
