//! A liar that wants clients to read the past.
//!
//! It refuses no read: the world lets it sign the true answer of any certified sequence, however
//! old. It tells half of the members nothing else, so that they lag, and as a gateway it asks for
//! sequences that have passed.

use byzantine_consensus::Frame;

use super::simple::{alters, withholds};
use super::{Attack, second_half};

pub(super) fn stale_reads() -> impl Attack {
    let silent = withholds(|_, to, frame| match frame {
        Frame::ReadResult(it) => it.signed.is_none(),
        Frame::Read(_) => false,
        _ => second_half(to),
    });
    let backdating = alters(|scene, _, frame| {
        if let Frame::Read(it) = frame {
            it.sequence.0 = it.sequence.0.saturating_sub(scene.random.below(3));
        }
    });
    (silent, backdating)
}
