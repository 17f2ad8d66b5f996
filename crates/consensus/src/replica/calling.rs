//! How a calling request is ordered alone, and is followed by its records and a closing batch.

use super::Replica;
use crate::role::{Role, awaited_after, can_be_recorded};
use crate::{Content, Outcall, Rejection, RequestId, Result, Sequence, WholeBatch, World, ensure};

/// What may be ordered at a sequence, given the batches before it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Opening {
    /// This replica has not voted for one of those, and has not seen it commit.
    Unknown,
    Free,
    /// It decides the outcome of this outcall.
    For(Outcall),
}

impl Replica {
    /// Rule 101: follows the committed batches, and then the own votes, up to `sequence`. A proposal
    /// alone does not count: if a batch behind an early closing batch were prepared, the next view would
    /// demand an empty batch in the gap.
    pub(super) fn opening(&self, sequence: Sequence) -> Opening {
        if self.cx.members.outcalls.is_none() {
            return Opening::Free;
        }
        let first = self.state.started().next();
        let after = |before, at| {
            let whole = self.batches.whole(&self.order.expected(Sequence(at))?)?;
            Some(awaited_after(&self.cx, before, whole))
        };
        let awaited = (first.0..sequence.0).try_fold(self.state.awaited(), after);
        match awaited.filter(|_| sequence >= first) {
            None => Opening::Unknown,
            Some(None) => Opening::Free,
            Some(Some(outcall)) => Opening::For(outcall),
        }
    }

    /// Rule 97: whether outcalls leave capacity for requests at a sequence.
    pub(super) fn is_free_at(&self, sequence: Sequence) -> bool {
        let is_drained = sequence == self.cx.certified.next();
        self.opening(sequence) == Opening::Free && (is_drained || !self.requests.has_calling())
    }

    /// Rule 101: the batch that is due at a sequence after an unfinished request, if one is.
    pub(super) fn continuation(&self, sequence: Sequence) -> Option<Content> {
        let Opening::For(outcall) = self.opening(sequence) else {
            return None;
        };
        match self.record_of(outcall) {
            // The others have a certificate that this replica still lacks.
            _ if sequence >= self.cx.last() => None,
            Some(id) => Some(Content::Requests {
                time: self.cx.time.unix,
                ids: vec![id],
            }),
            None => self.is_done_with(outcall).then_some(Content::Empty),
        }
    }

    fn record_of(&self, outcall: Outcall) -> Option<RequestId> {
        let held = self.requests.record_of(outcall);
        held.filter(|_| can_be_recorded(&self.cx, outcall))
    }

    /// Whether the own app needs no record of an outcall, or its sidecar expects none.
    fn is_done_with(&self, outcall: Outcall) -> bool {
        self.given_up == Some(outcall) || self.answers.ran(outcall.batch.sequence).is_some()
    }

    /// Rules 97 and 101: whether outcalls let a backup agree to a fresh batch: now, not yet, or never.
    pub(super) fn fits_outcalls(&self, whole: &WholeBatch) -> Result<bool> {
        let (cx, sequence) = (&self.cx, whole.id.sequence);
        if cx.members.outcalls.is_none() || self.order.committed(sequence) == Some(whole.id) {
            return Ok(true);
        }
        let is_calling = |it| Role::of(cx, it) == Role::Calling;
        let has_calling = whole.requests.iter().any(is_calling);
        let is_alone = whole.requests.len() == 1;
        ensure(is_alone || !has_calling, Rejection::Request)?;
        Ok(match (self.opening(sequence), &whole.batch.content) {
            (Opening::Unknown, _) => false,
            (Opening::Free, _) => !has_calling || sequence == cx.certified.next(),
            (Opening::For(outcall), Content::Requests { .. }) => {
                let is_record = awaited_after(cx, Some(outcall), whole) == Some(outcall.next());
                ensure(is_record, Rejection::Request)?;
                true
            }
            (Opening::For(_), Content::Empty) => {
                self.continuation(sequence) == Some(Content::Empty)
            }
            // These two wait until the app has executed the request, or its certificate exists.
            (Opening::For(_), Content::Resolve(_) | Content::Reconfigure(_)) => true,
        })
    }

    /// Rule 98: lets the sidecar vote on the outcall that the log awaits, and asks whether it has given
    /// that one up.
    pub(super) fn follow_outcall(&mut self, world: &dyn World) {
        let awaited = self.state.awaited();
        self.given_up = awaited.filter(|it| world.has_given_up(*it));
        if let Some(outcall) = awaited {
            let has_sent_commit = self.order.has_sent_commit(outcall.batch);
            self.permits.issue(&self.cx, outcall, has_sent_commit);
        }
    }
}
