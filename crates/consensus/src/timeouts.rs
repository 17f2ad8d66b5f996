//! How long a replica waits for its primary, and how long it has.

use std::time::Duration;

use crate::limits::{OVERTAKEN, STARVATION, TIMEOUT_DOUBLINGS};
use crate::{Context, Reason, RequestId, Sequence, Stopwatch};

#[derive(Debug, Default)]
pub(crate) struct Timeouts {
    doublings: u32,
    /// Since when the primary has owed something, with nothing closed after this sequence.
    stalled: Option<(Sequence, Duration)>,
    /// Runs while a RESOLVE is due, and starts over when none is wanted.
    resolve: Stopwatch,
    oldest: Option<Oldest>,
}

/// The oldest request, since when it is the oldest, and how far the order got in the first half of its
/// wait.
#[derive(Debug)]
struct Oldest {
    id: RequestId,
    since: Duration,
    progress: u64,
}

/// What a replica waits for from its primary.
pub(crate) struct Owed {
    pub(crate) new_view: bool,
    pub(crate) closed: Sequence,
    /// The closed sequences without the records, which overtake no request.
    pub(crate) progress: u64,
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
        let before = std::mem::take(self).doublings;
        self.doublings = (before + 1).min(TIMEOUT_DOUBLINGS);
    }

    pub(crate) const fn enter_view(&mut self) {
        self.stalled = None;
    }

    /// Rule 24: only a swift commit sets T back, or a slow network would cost a view a batch.
    pub(crate) fn committed(&mut self, cx: &Context, proposed: Duration) {
        if cx.now() <= proposed + cx.short_timeout() {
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
            self.stalled = same.or(Some((owed.closed, cx.now())));
        }
        self.stalled
            .is_some_and(|(_, since)| cx.has_come(since + self.timeout(cx)))
    }

    /// A primary can leave no room by ordering requests of its own. But a correct one begins each
    /// batch with its oldest request, so that is not overtaken for long.
    fn is_starved(&mut self, cx: &Context, owed: &Owed) -> bool {
        self.oldest
            .take_if(|it| owed.request.is_none_or(|(id, _)| id != it.id));
        let Some((id, with_room)) = owed.request else {
            return false;
        };
        let (since, progress) = (cx.now(), owed.progress);
        let oldest = self.oldest.get_or_insert(Oldest {
            id,
            since,
            progress,
        });
        let waited = since.saturating_sub(oldest.since);
        let limit = cx.config.request_timeout * STARVATION;
        if waited < limit / 2 {
            oldest.progress = progress;
        }
        with_room >= limit || (waited >= limit && progress >= oldest.progress + OVERTAKEN)
    }

    fn is_unresolved(&mut self, cx: &Context, owed: &Owed) -> bool {
        let Some(due) = owed.resolve.filter(|_| !owed.new_view) else {
            self.resolve = Stopwatch::default();
            return false;
        };
        self.resolve.set_running(due, cx.now());
        let left = self.timeout(cx).saturating_sub(self.resolve.read(cx.now()));
        due && cx.has_come(cx.now() + left)
    }
}
