//! How long no call has been ordered, and whether the order shows that yet.

use std::time::Duration;

use crate::{Context, Sequence};

#[derive(Debug)]
pub(crate) struct Lull {
    /// The last sequence with a call. A new process assumes that its ledger ends with one.
    called: Sequence,
    since: Duration,
    /// How long it must last before the primary shows it; `None` while no restart point is due.
    quiet_time: Option<Duration>,
}

impl Lull {
    pub(crate) const fn new(ledger: Sequence, now: Duration) -> Self {
        Self {
            called: ledger,
            since: now,
            quiet_time: None,
        }
    }

    /// A sequence with a call has started.
    pub(crate) const fn end(&mut self, cx: &Context, sequence: Sequence) {
        self.called = sequence;
        self.since = cx.now();
    }

    pub(crate) const fn set_quiet_time(&mut self, quiet_time: Option<Duration>) {
        self.quiet_time = quiet_time;
    }

    /// Rule 67: whether an idle primary proposes an empty batch at this sequence. Only the one after
    /// a call qualifies, so a lull adds at most one batch to the ledger.
    pub(crate) fn wants_empty_batch(&self, cx: &Context, sequence: Sequence) -> bool {
        let is_over = |quiet_time| cx.has_come(self.since.saturating_add(quiet_time));
        sequence == self.called.next() && self.quiet_time.is_some_and(is_over)
    }
}
