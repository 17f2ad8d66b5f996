//! When a replica asks for what it lacks, and how much it gives a member that asks.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::limits::{ASK_AFTER, ASK_AT_LEAST, GIVE_BYTES, QUESTION_BYTES, STATUS_INTERVAL};
use crate::{BatchId, Context, Frame, ReplicaId, Sequence, View, length};

/// What a replica waits for and can name; some with the member that is likeliest to have it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Lack {
    NewView(View),
    Batch(BatchId, ReplicaId),
    Bodies(BatchId, ReplicaId),
    Order(View, Sequence),
    Results(Sequence),
    Answers(Sequence, ReplicaId),
    Entries(Sequence),
}

#[derive(Debug, Default)]
pub(crate) struct Repair {
    /// What lacked in the last turn: since when, or when it was last asked for; and how often.
    lacking: BTreeMap<Lack, (Duration, u32)>,
    /// Until when each member has used up what it may be given.
    spent_until: BTreeMap<ReplicaId, Duration>,
    next_status: Duration,
    entries_asked: usize,
}

impl Repair {
    /// Rule 31: which of the `lacks`, each with its first wait, are to be asked for now, and how
    /// often each was before. Every wait is twice the one before.
    pub(crate) fn due(&mut self, cx: &Context, lacks: &[(Lack, Duration)]) -> Vec<(Lack, usize)> {
        let lasts = |old: &Lack| lacks.iter().any(|(lack, _)| lack == old);
        self.lacking.retain(|lack, _| lasts(lack));
        let mut due = Vec::new();
        for &(lack, first) in lacks {
            let wait = |asked: u32| (first * 2_u32.saturating_pow(asked)).min(ASK_AT_LEAST);
            let (since, asked) = self.lacking.entry(lack).or_insert((cx.now(), 0));
            if cx.has_come(*since + wait(*asked)) {
                due.push((lack, *asked as usize));
                (*since, *asked) = (cx.now(), asked.wrapping_add(1));
                cx.wake_at(*since + wait(*asked));
            }
        }
        due
    }

    /// Chooses the member to ask for entries. All take turns, so none can set the pace.
    pub(crate) fn next_ledger(&mut self, having: &[ReplicaId]) -> Option<ReplicaId> {
        self.entries_asked = self.entries_asked.wrapping_add(1);
        Some(having[self.entries_asked.checked_rem(having.len())?])
    }

    /// Rule 31: whether it is time for a STATUS.
    pub(crate) fn status_is_due(&mut self, cx: &Context) -> bool {
        let due = cx.has_come(self.next_status);
        if due {
            self.next_status = cx.now() + STATUS_INTERVAL;
            cx.wake_at(self.next_status);
        }
        due
    }

    /// Whether a member's question is looked at: not while it has had more than its share.
    pub(crate) fn may_give(&self, cx: &Context, to: ReplicaId) -> bool {
        self.spent_until.get(&to).copied().unwrap_or_default() < cx.now() + ASK_AFTER
    }

    /// Sends the answer to one question, and counts it against the member's share.
    pub(crate) fn give(&mut self, cx: &Context, to: ReplicaId, frames: Vec<Frame>) {
        let bytes = frames.iter().map(length).sum::<usize>().max(QUESTION_BYTES);
        let nanoseconds = ASK_AFTER.as_nanos() * bytes as u128 / GIVE_BYTES as u128;
        let until = self.spent_until.entry(to).or_default();
        *until = cx.now().max(*until) + Duration::from_nanos_u128(nanoseconds);
        for frame in frames {
            cx.out.send(to, frame);
        }
    }
}
