//! Reconfiguration: who approves which successor, and whether this configuration has ended.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::limits::STARVATION;
use crate::{Batch, Certified, Content, Context, Digest, Ending, Frame, ReplicaId, Stopwatch};

#[derive(Debug, Default)]
pub(crate) struct Succession {
    /// The text that this replica approves, and its digest.
    own: Option<(String, Digest)>,
    /// Each other member's latest APPROVE, and when it arrived.
    others: BTreeMap<ReplicaId, (Digest, Duration)>,
    /// Runs while a RECONFIGURE is wanted in this view.
    waited: Stopwatch,
    /// Whether a RECONFIGURE has started or is certified.
    started: bool,
    ending: Option<Ending>,
}

/// The current approvals, as one replica sees them.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Approvals {
    /// The members that approve the same text as this replica, itself included.
    pub matching: usize,
    /// The members that approve another text.
    pub differing: usize,
}

impl Succession {
    pub(crate) fn approve(&mut self, text: Option<String>) {
        self.own = text.map(|text| {
            let digest = Digest::of(text.as_bytes());
            (text, digest)
        });
    }

    pub(crate) fn approves(&self, text: &str) -> bool {
        self.own.as_ref().is_some_and(|(own, _)| own == text)
    }

    /// Rule 35: the APPROVE that goes with a STATUS. A replica without a vote could not act on it.
    pub(crate) fn announcement(&self, cx: &Context) -> Option<Frame> {
        self.digest(cx).map(Frame::Approve)
    }

    fn digest(&self, cx: &Context) -> Option<Digest> {
        self.own.as_ref().filter(|_| cx.votes).map(|(_, it)| *it)
    }

    pub(crate) fn on_approve(&mut self, cx: &Context, from: ReplicaId, digest: Digest) {
        self.others.insert(from, (digest, cx.now()));
    }

    /// An APPROVE counts for T₀, so a member withdraws by no longer sending it.
    pub(crate) fn approvals(&self, cx: &Context) -> Approvals {
        let (own, lifetime) = (self.digest(cx), cx.config.request_timeout);
        let current = self
            .others
            .values()
            .filter(|(_, at)| cx.now() < *at + lifetime);
        let mut approvals = Approvals::default();
        for digest in current.map(|(digest, _)| *digest).chain(own) {
            approvals.matching += usize::from(Some(digest) == own);
            approvals.differing += usize::from(Some(digest) != own);
        }
        approvals
    }

    /// Rule 36: the text that this replica and q members in all approve.
    pub(crate) fn wanted(&self, cx: &Context) -> Option<&str> {
        let (text, _) = self.own.as_ref()?;
        (self.approvals(cx).matching >= cx.members.quorum).then_some(text)
    }

    /// Rule 36: whether the primary has left a RECONFIGURE wanted for too long.
    pub(crate) fn is_overdue(&mut self, cx: &Context) -> bool {
        let wanted = self.wanted(cx).is_some();
        self.waited.set_running(wanted, cx.now());
        let limit = cx.config.request_timeout * STARVATION;
        wanted && cx.has_come(cx.now() + limit.saturating_sub(self.waited.read(cx.now())))
    }

    pub(crate) fn leave_view(&mut self) {
        self.waited = Stopwatch::default();
    }

    /// Rule 38: whether a committed batch starts now. A RECONFIGURE waits for the certificate before
    /// it, and nothing starts after it.
    pub(crate) fn starts(&mut self, cx: &Context, batch: &Batch) -> bool {
        let last = matches!(batch.content, Content::Reconfigure(_));
        let starts = !self.started && (!last || batch.sequence == cx.certified.next());
        self.started |= starts && last;
        starts
    }

    /// Whether a RECONFIGURE has started, after which nothing executes in this configuration.
    pub(crate) const fn has_started(&self) -> bool {
        self.started
    }

    /// Notes a certified RECONFIGURE of this configuration.
    pub(crate) fn certified(&mut self, cx: &Context, certified: &Certified) {
        let last = certified.sequences.last();
        if let Some(last) = last.filter(|it| it.sequence > cx.members.start())
            && let Some(ending) = Ending::of(&last.batch, &certified.checkpoint)
        {
            (self.started, self.ending) = (true, Some(ending));
        }
    }

    pub(crate) const fn ending(&self) -> Option<&Ending> {
        self.ending.as_ref()
    }
}
