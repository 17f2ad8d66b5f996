//! Liars that keep to themselves what others need, or are late with it.

use std::collections::BTreeMap;

use byzantine_consensus::{Frame, Give, Outcome, ReplicaId, Sequence, View};

use super::simple::{alters, delays, withholds};
use super::views::claims;
use super::{Attack, Scene, second_half};
use crate::ledger::Proven;

/// A liar that says nothing at all: as good as dead, but its links stay up.
pub(super) struct Mute;

impl Attack for Mute {
    fn frames(&mut self, _: &mut Scene<'_>, _: ReplicaId, frames: &mut Vec<Frame>) {
        frames.clear();
    }

    fn reply(&mut self, _: &mut Scene<'_>, _: Proven) -> Option<Proven> {
        None
    }
}

/// Liars that are honest until they are primary, and then silent: one after the other.
pub(super) fn mute_primary() -> impl Attack {
    withholds(|scene, _, frame| {
        scene.is_primary() && matches!(frame, Frame::PrePrepare(..) | Frame::NewView(_))
    })
}

/// A primary that never opens its view.
pub(super) fn withhold_new_view() -> impl Attack {
    withholds(|_, _, frame| matches!(frame, Frame::NewView(_)))
}

/// A primary that proposes all that its view demands, and more, but never the first of it.
pub(super) fn forget_demanded() -> impl Attack {
    skips(|view, first| (view.0 > 0).then_some(first))
}

/// A primary that leaves out its third sequence, and goes on.
pub(super) fn skip_one() -> impl Attack {
    skips(|_, first| Some(first + 2))
}

fn skips(skipped: fn(View, Sequence) -> Option<Sequence>) -> impl Attack {
    let mut first = BTreeMap::new();
    withholds(move |scene, _, frame| match frame {
        Frame::PrePrepare(signed, _) if signed.sender == scene.me => {
            let (view, sequence) = (signed.body.view, signed.body.sequence);
            skipped(view, *first.entry(view).or_insert(sequence)) == Some(sequence)
        }
        _ => false,
    })
}

/// A primary that proposes to one half alone.
pub(super) fn propose_to_some() -> impl Attack {
    withholds(|_, to, frame| second_half(to) && matches!(frame, Frame::PrePrepare(..)))
}

/// A replica whose COMMITs reach one member, which cannot show them to the others.
pub(super) fn commit_to_one() -> impl Attack {
    withholds(
        |scene, to, frame| matches!(frame, Frame::Commit(vote) if to != scene.chosen(vote.view.0)),
    )
}

/// A replica that completes certificates for a single member, and denies them to all others.
pub(super) fn keep_certificate() -> impl Attack {
    let secret = withholds(|scene, to, frame| {
        let completes = matches!(
            frame,
            Frame::Result(_) | Frame::Attest(_) | Frame::Give(Give::Entries(_) | Give::Results(..))
        );
        completes && !scene.is_liar(to) && to != scene.chosen(scene.plan.options.seed)
    });
    (
        secret,
        claims(|_, change| (change.checkpoint, change.prepared) = (None, Vec::new())),
    )
}

/// A replica that orders, and never says what its app answered.
pub(super) fn silent_results() -> impl Attack {
    withholds(|_, _, frame| {
        matches!(
            frame,
            Frame::Result(_) | Frame::Attest(_) | Frame::Promise(_)
        )
    })
}

/// A gateway that tells the primary of its requests, and nobody else; nor does it give them.
pub(super) fn withhold_body() -> impl Attack {
    withholds(|scene, to, frame| match frame {
        Frame::Requests(_) => to != scene.primary(),
        Frame::Give(Give::Requests(_) | Give::Bodies(_) | Give::Batch(_)) => true,
        _ => false,
    })
}

/// A replica that talks to one half alone.
pub(super) fn talk_to_some() -> impl Attack {
    withholds(|_, to, _| second_half(to))
}

/// A replica that gives what is asked for drop by drop, and is late with everything.
pub(super) fn drip_feed() -> impl Attack {
    let drips = alters(|_, _, frame| match frame {
        Frame::Give(Give::Entries(given)) => {
            let rest = given.entries.drain(1..).flat_map(|entry| {
                let last = byzantine_proof::tree::leaf_hash(&entry.batch_leaf);
                entry
                    .answers
                    .into_iter()
                    .map(|it| it.leaf_hash())
                    .chain([last])
            });
            given.rest.splice(..0, rest);
        }
        Frame::Give(Give::Requests(requests)) => requests.truncate(1),
        Frame::Give(Give::Bodies(bodies)) => bodies.truncate(1),
        Frame::Give(Give::Answers(_, answers)) => answers.truncate(1),
        _ => {}
    });
    (drips, delays(|scene| scene.random.below(200_000)))
}

/// A primary that is slow on purpose: just under the timeout, every time.
pub(super) fn stall() -> impl Attack {
    delays(|scene| u64::from(scene.is_primary()) * (scene.plan.request_timeout / 10 * 8))
}

/// A replica that claims to know none of its app's answers.
pub(super) struct LostResults;

impl Attack for LostResults {
    fn outcomes(&mut self, _: &mut Scene<'_>, outcomes: &mut [Outcome]) {
        outcomes.fill(None);
    }
}
