//! Rule 87: what a PROMISE says of the RESULTs that its sender has seen.
//!
//! The fields of a PROMISE are frozen. So the findings are the last item of its `answers`: one with
//! an empty leaf, whose `fields` are a byte for each response. Without it, nothing was found.

use bytes::Bytes;

use crate::limits::BATCH_REQUESTS;
use crate::{Promise, PromisedAnswer};

/// What the RESULTs at one replica show of one response.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Finding {
    /// Fewer than q contain a leaf, and those are equal.
    TooFew = 0,
    /// q contain the leaf that the PROMISE has in place of its sender's own.
    Marked = 1,
    /// Two contain different leaves, and no leaf has q.
    Differing = 2,
}

impl Promise {
    /// Adds a finding for each response. Only behavior version 8 and later accept the result.
    #[must_use]
    pub fn with_findings(mut self, findings: impl IntoIterator<Item = Finding>) -> Self {
        self.answers.push(PromisedAnswer {
            index: 0,
            leaf: Bytes::new(),
            fields: findings.into_iter().map(|it| it as u8).collect(),
        });
        self
    }

    /// What the sender says that it found of a response.
    pub fn finding(&self, index: usize) -> Finding {
        match self.parts().1.get(index) {
            Some(1) => Finding::Marked,
            Some(2) => Finding::Differing,
            _ => Finding::TooFew,
        }
    }

    /// Like `is_sound`, where a PROMISE may have findings.
    pub(crate) fn is_sound_with_findings(&self) -> bool {
        let (shown, findings) = self.parts();
        findings.len() <= BATCH_REQUESTS && self.may_show(shown)
    }

    /// The answers that it shows, and its findings.
    pub(crate) fn parts(&self) -> (&[PromisedAnswer], &[u8]) {
        match self.answers.split_last() {
            Some((last, shown)) if last.leaf.is_empty() => (shown, &last.fields),
            _ => (&self.answers, &[]),
        }
    }
}
