//! When a replica asks for what it lacks, and how much it gives a member that asks.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::context::Context;
use crate::limits::{ASK_AFTER, ASK_AT_LEAST, GIVE_BYTES, QUESTION_BYTES, STATUS_INTERVAL};
use crate::outbox::Outbox;
use crate::wire::length;
use crate::{BatchId, Frame, ReplicaId, Sequence, View};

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
    /// What was lacking at the end of the last turn.
    lacking: Vec<Question>,
    /// Until when each member has used up what it may be given.
    spent_until: BTreeMap<ReplicaId, Duration>,
    next_status: Duration,
    entries_asked: usize,
}

#[derive(Debug)]
struct Question {
    lack: Lack,
    /// Since when it lacks, or when it was last asked for.
    since: Duration,
    asked: u32,
}

impl Repair {
    /// Rule 31: which of the `lacks`, each with its first wait, are to be asked for now, and how
    /// often each was before. Every wait is twice the one before.
    pub(crate) fn due(&mut self, cx: &Context, lacks: &[(Lack, Duration)]) -> Vec<(Lack, usize)> {
        self.lacking
            .retain(|it| lacks.iter().any(|(lack, _)| *lack == it.lack));
        let mut due = Vec::new();
        for &(lack, first) in lacks {
            let question = self.question(cx, lack);
            if cx.has_come(question.due(first)) {
                due.push((lack, question.asked as usize));
                (question.since, question.asked) =
                    (cx.now.monotonic, question.asked.wrapping_add(1));
                cx.wake_at(question.due(first));
            }
        }
        due
    }

    fn question(&mut self, cx: &Context, lack: Lack) -> &mut Question {
        let place = self
            .lacking
            .iter()
            .position(|it| it.lack == lack)
            .unwrap_or_else(|| {
                self.lacking.push(Question {
                    lack,
                    since: cx.now.monotonic,
                    asked: 0,
                });
                self.lacking.len() - 1
            });
        &mut self.lacking[place]
    }

    /// Chooses the member to ask for entries. All take turns, so none can set the pace.
    pub(crate) fn next_ledger(
        &mut self,
        mut having: impl Iterator<Item = ReplicaId> + Clone,
    ) -> Option<ReplicaId> {
        self.entries_asked = self.entries_asked.wrapping_add(1);
        having.nth(self.entries_asked.checked_rem(having.clone().count())?)
    }

    /// Rule 31: whether it is time for a STATUS.
    pub(crate) fn status_is_due(&mut self, cx: &Context) -> bool {
        let due = cx.has_come(self.next_status);
        if due {
            self.next_status = cx.now.monotonic + STATUS_INTERVAL;
            cx.wake_at(self.next_status);
        }
        due
    }

    /// Whether a member's question is looked at: not while it has had more than its share.
    pub(crate) fn may_give(&self, cx: &Context, to: ReplicaId) -> bool {
        self.spent_until
            .get(&to)
            .is_none_or(|until| *until < cx.now.monotonic + ASK_AFTER)
    }

    /// Sends the answer to one question, and counts it against the member's share.
    pub(crate) fn give(
        &mut self,
        cx: &Context,
        to: ReplicaId,
        frames: Vec<Frame>,
        out: &mut Outbox,
    ) {
        let bytes = frames.iter().map(length).sum::<usize>().max(QUESTION_BYTES);
        let nanoseconds = ASK_AFTER.as_nanos() * bytes as u128 / GIVE_BYTES as u128;
        let until = self.spent_until.entry(to).or_default();
        *until = cx.now.monotonic.max(*until) + Duration::from_nanos_u128(nanoseconds);
        for frame in frames {
            out.send(to, frame);
        }
    }
}

impl Question {
    fn due(&self, first: Duration) -> Duration {
        self.since
            + first
                .saturating_mul(2_u32.saturating_pow(self.asked))
                .min(ASK_AT_LEAST)
    }
}
