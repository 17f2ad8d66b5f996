//! For which outcalls this replica may vote. In memory only.

use crate::role::can_be_recorded;
use crate::{BatchId, Context, Outcall, Permit, Sequence};

#[derive(Debug, Default)]
pub(crate) struct Permits {
    /// The batches on whose outcalls an earlier process or epoch may have voted.
    barred: Vec<BatchId>,
    /// The sequence of the last outcall that has had a permit.
    last: Sequence,
}

impl Permits {
    pub(crate) fn barring(batches: impl Iterator<Item = BatchId>) -> Self {
        Self {
            barred: batches.collect(),
            last: Sequence(0),
        }
    }

    /// Rule 98: issues the permit for the outcall that the log awaits. It leaves after the sync of the
    /// own COMMIT for the calling request, so the next process finds that COMMIT and is barred.
    pub(crate) fn issue(&mut self, cx: &Context, outcall: Outcall, has_sent_commit: bool) {
        let is_new = outcall.sequence() > self.last && !self.barred.contains(&outcall.batch);
        if is_new && has_sent_commit && cx.votes && can_be_recorded(cx, outcall) {
            self.last = outcall.sequence();
            cx.out.act(move |world| {
                world.permit(Permit(outcall));
                Ok(())
            });
        }
    }
}
