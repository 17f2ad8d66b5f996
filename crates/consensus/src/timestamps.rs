//! The timestamps that a primary gives its batches, so that each call can have a time of its own.

use std::time::Duration;

use byzantine_behavior::Feature;

use crate::limits::CLOCK_LEAD;
use crate::{Batch, Content, Context, UnixMillis};

const MILLISECOND: Duration = Duration::from_millis(1);

/// What this replica has voted for in its view.
#[derive(Debug, Default)]
pub(crate) struct Timestamps {
    latest: UnixMillis,
    /// What its clock showed at its last vote for requests.
    voted_at: UnixMillis,
}

impl Timestamps {
    pub(crate) fn voted(&mut self, cx: &Context, batch: &Batch) {
        if let Content::Requests { time, .. } = batch.content {
            (self.latest, self.voted_at) = (self.latest.max(time), cx.time.unix);
        }
    }

    /// Rule 104: once the lead is used up, one batch is proposed for each millisecond of the clock.
    /// Each takes a millisecond, so more of them would drive the agreed time ever further ahead.
    pub(crate) fn must_wait(&self, cx: &Context, agreed: UnixMillis) -> bool {
        let is_used_up = self.least(cx, agreed).is_some_and(|it| it > furthest(cx));
        let waits = is_used_up && self.voted_at == cx.time.unix;
        if waits {
            cx.wake_at(cx.now() + MILLISECOND);
        }
        waits
    }

    /// Rule 104: the timestamp of a fresh batch with so many requests.
    pub(crate) fn next(&self, cx: &Context, agreed: UnixMillis, requests: usize) -> UnixMillis {
        self.least(cx, agreed).map_or(cx.time.unix, |least| {
            let roomy = UnixMillis(least.0 + (requests as u64).saturating_sub(1));
            roomy.min(furthest(cx)).max(least).max(cx.time.unix)
        })
    }

    /// The millisecond after the previous batch, unless that is beyond the clock bound. Backups would
    /// hold such a batch back, and after a correction of their clocks that could take hours.
    fn least(&self, cx: &Context, agreed: UnixMillis) -> Option<UnixMillis> {
        let least = self.latest.max(agreed).after(MILLISECOND);
        let is_acceptable = least <= cx.time.unix.after(cx.config.clock_bound);
        (Feature::CallTimes.is_in(cx.members.behavior) && is_acceptable).then_some(least)
    }
}

fn furthest(cx: &Context) -> UnixMillis {
    let lead = CLOCK_LEAD.min(cx.config.clock_bound / 4);
    cx.time.unix.after(lead)
}
