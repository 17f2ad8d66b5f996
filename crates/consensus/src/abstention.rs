//! A replica that lost its journal must not vote where it may have voted. It learns from the others
//! how far it can have got, and abstains until the order has passed that point.

use crate::{Abstention, Context, Notice, Record, Sequence, Status, Statuses};

impl Abstention {
    /// Rule 30: learns the bound, and ends once it is reached. Not between two views, since the
    /// replica may have sent a VIEW-CHANGE or a NEW-VIEW for that one before.
    pub(crate) fn review(self, cx: &Context, others: &Statuses, changing: bool) -> Option<Self> {
        let reached = |sequence, view| cx.certified >= sequence && cx.view >= view && !changing;
        let next = match self {
            Self::Unbounded => bound(cx, others).or(Some(self)),
            Self::Until { sequence, view } => (!reached(sequence, view)).then_some(self),
        };
        if next != Some(self) {
            cx.out.write(Record::Abstaining(next));
            cx.out.sync();
        }
        // After the sync, since people may take it as leave to replace the next disk.
        if next.is_none() {
            cx.tell(Notice::VotesAgain(self.awaits()));
        }
        next
    }

    /// Whether nothing but a later view is missing.
    pub(crate) fn awaits_view(self, cx: &Context) -> bool {
        matches!(self, Self::Until { sequence, view } if cx.certified >= sequence && cx.view < view)
    }

    /// The sequence whose certificate the replica waits for.
    pub(crate) const fn awaits(self) -> Sequence {
        match self {
            Self::Unbounded => Sequence(0),
            Self::Until { sequence, .. } => sequence,
        }
    }
}

/// The replica's window rested on q ATTESTs, and its view on q SUSPECTs. q−1 of these came from
/// others, of which f−1 may lie and n−1−q may be silent here. So 2q−n−f+1 ≥ 2 reports are true
/// and at least as far, and a single report binds no replica. Rule 39: its first window in a later
/// configuration rested on the proof instead, and the others may still be catching up to that.
fn bound(cx: &Context, others: &Statuses) -> Option<Abstention> {
    let (n, f, q) = (cx.members.n, cx.members.f, cx.members.quorum);
    let passed_over = (2 * q).saturating_sub(n + f);
    let reached = |it: &Status| if it.suspects { it.view.next() } else { it.view };
    let view = highest_but(passed_over, others.values().map(reached))?;
    let committed = highest_but(passed_over, others.values().map(|it| it.committed))?;
    let sequence = committed.max(cx.members.start()) + cx.config.window;
    (others.len() >= q).then_some(Abstention::Until { sequence, view })
}

fn highest_but<T: Ord>(passed_over: usize, values: impl Iterator<Item = T>) -> Option<T> {
    let mut values: Vec<T> = values.collect();
    values.sort_unstable();
    values.into_iter().rev().nth(passed_over)
}
