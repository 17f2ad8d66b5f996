//! How long a replica waits for its primary, and how long it has.

use std::time::Duration;

use crate::context::Context;
use crate::limits::{OVERTAKEN, STARVATION, TIMEOUT_DOUBLINGS};
use crate::stopwatch::Stopwatch;
use crate::{Reason, RequestId, Sequence};

#[derive(Debug, Default)]
pub(crate) struct Timeouts {
    doublings: u32,
    /// Since when the primary has owed something, with nothing closed after this sequence.
    stalled: Option<(Sequence, Duration)>,
    /// Runs while a RESOLVE is due, and starts over when none is wanted.
    resolve: Stopwatch,
    oldest: Option<Oldest>,
}

/// The oldest request, since when it is the oldest, and what was closed in the first half of its wait.
#[derive(Debug)]
struct Oldest {
    id: RequestId,
    since: Duration,
    closed: Sequence,
}

/// What a replica waits for from its primary.
pub(crate) struct Owed {
    pub(crate) new_view: bool,
    pub(crate) closed: Sequence,
    pub(crate) open: bool,
    pub(crate) room: bool,
    /// The oldest request, and for how long there was room for it.
    pub(crate) request: Option<(RequestId, Duration)>,
    /// If a RESOLVE is wanted, whether it is due.
    pub(crate) resolve: Option<bool>,
}

impl Timeouts {
    /// T.
    pub(crate) fn timeout(&self, cx: &Context) -> Duration {
        cx.config.request_timeout * (1 << self.doublings)
    }

    /// Rule 24: T doubles with each view that is left, so that it outgrows a slow network.
    pub(crate) fn leave_view(&mut self) {
        let doublings = (self.doublings + 1).min(TIMEOUT_DOUBLINGS);
        *self = Self {
            doublings,
            ..Self::default()
        };
    }

    pub(crate) const fn enter_view(&mut self) {
        self.stalled = None;
    }

    /// Rule 24: only a swift commit sets T back, or a slow network would cost a view a batch.
    pub(crate) fn committed(&mut self, cx: &Context, took: Duration) {
        if took <= cx.short_timeout() {
            self.doublings = 0;
        }
    }

    /// Rule 25: which wait has lasted for too long, if any.
    pub(crate) fn expired(&mut self, cx: &Context, owed: &Owed) -> Option<Reason> {
        let (stalled, unresolved) = (self.is_stalled(cx, owed), self.is_unresolved(cx, owed));
        let starved = self.is_starved(cx, owed);
        if owed.new_view {
            stalled.then_some(Reason::NewView)
        } else if unresolved || (stalled && owed.open) {
            Some(Reason::Sequence)
        } else {
            (stalled || starved).then_some(Reason::Request)
        }
    }

    fn is_stalled(&mut self, cx: &Context, owed: &Owed) -> bool {
        let before = self.stalled.take();
        if owed.new_view || owed.open || (owed.room && owed.request.is_some()) {
            let same = before.filter(|(closed, _)| owed.new_view || *closed == owed.closed);
            self.stalled = same.or(Some((owed.closed, cx.now.monotonic)));
        }
        self.stalled
            .is_some_and(|(_, since)| cx.has_come(since + self.timeout(cx)))
    }

    /// A primary can leave no room by ordering requests of its own. But a correct one begins each
    /// batch with its oldest request, so that is not overtaken for long.
    fn is_starved(&mut self, cx: &Context, owed: &Owed) -> bool {
        let before = self.oldest.take();
        let Some((id, with_room)) = owed.request else {
            return false;
        };
        let (since, closed) = (cx.now.monotonic, owed.closed);
        let oldest = before.filter(|it| it.id == id);
        let oldest = self
            .oldest
            .insert(oldest.unwrap_or(Oldest { id, since, closed }));
        let (waited, limit) = (
            since.saturating_sub(oldest.since),
            cx.config.request_timeout * STARVATION,
        );
        if waited < limit / 2 {
            oldest.closed = closed;
        }
        with_room >= limit || (waited >= limit && closed >= oldest.closed + OVERTAKEN)
    }

    fn is_unresolved(&mut self, cx: &Context, owed: &Owed) -> bool {
        match owed.resolve.filter(|_| !owed.new_view) {
            Some(due) => self.resolve.set_running(due, cx.now.monotonic),
            None => self.resolve = Stopwatch::default(),
        }
        let waited = self.resolve.read(cx.now.monotonic);
        self.resolve.is_running() && cx.has_lasted(waited, self.timeout(cx))
    }
}
