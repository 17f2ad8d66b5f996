//! Rule 88: how long a replica waits for the RESULTs that could still settle a sequence.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::limits::UNRELIABLE_FOR;
use crate::{Context, Digest, Finding, ReplicaId, Results};

/// What a wait depends on besides votes.
pub(crate) struct Outside<'a> {
    pub(crate) app_timeout: Duration,
    /// Whether another member has no link, or says that it does not vote.
    pub(crate) is_absent: &'a dyn Fn(ReplicaId) -> bool,
}

/// The members that are not waited for long. In memory only.
#[derive(Debug, Default)]
pub(super) struct Unreliable {
    /// Until when each one is unreliable, because it differed or missed a long wait.
    until: BTreeMap<ReplicaId, Duration>,
    /// The same for the second reason alone.
    overdue: BTreeMap<ReplicaId, Duration>,
}

/// The wait of a sequence that n−f RESULTs have not settled.
#[derive(Debug, Default)]
pub(super) struct Wait {
    since: Duration,
    /// Since when f+1 others have promised.
    urged_since: Option<Duration>,
    /// The members whose RESULTs the following was derived from.
    heard: Vec<ReplicaId>,
    /// The finding for each response that the other RESULTs could still settle.
    open: Vec<Finding>,
    /// The members that lost one of these.
    losers: Vec<ReplicaId>,
}

impl Unreliable {
    fn note(&mut self, cx: &Context, member: ReplicaId) {
        self.until.insert(member, cx.now() + UNRELIABLE_FOR);
    }

    fn includes(&self, cx: &Context, member: ReplicaId) -> bool {
        self.until.get(&member).is_some_and(|it| cx.now() < *it)
    }

    fn is_overdue(&self, cx: &Context, member: ReplicaId) -> bool {
        self.overdue.get(&member).is_some_and(|it| cx.now() < *it)
    }
}

impl Wait {
    pub(super) fn new(cx: &Context) -> Self {
        Self {
            since: cx.now(),
            ..Self::default()
        }
    }

    /// The RESULT that an earlier sequence waited for has come, so its sender is at work on this one.
    pub(super) const fn start_over(&mut self, cx: &Context) {
        self.since = cx.now();
    }

    /// A correct replica has promised. The others must follow soon: backups that have n−f PROMISEs
    /// suspect a primary that lacks them.
    pub(super) fn urge(&mut self, cx: &Context) {
        self.urged_since.get_or_insert(cx.now());
    }

    /// Takes the checked RESULTs, and notes the members that differ from the `own` leaves.
    pub(super) fn review(
        &mut self,
        cx: &Context,
        results: &Results,
        own: &[Option<Digest>],
        unreliable: &mut Unreliable,
    ) {
        if self.heard.len() == results.0.len() {
            return;
        }
        self.heard = results.0.iter().map(|it| it.sender).collect();
        let (quorum, missing) = (cx.members.quorum, cx.members.n - self.heard.len());
        let is_open =
            |at: &usize| (1..=missing).contains(&quorum.saturating_sub(results.most(*at)));
        let open: Vec<_> = (0..own.len()).filter(is_open).collect();
        self.open = open.iter().map(|at| results.finding(*at, quorum)).collect();
        self.losers.clear();
        for result in &results.0 {
            let leaves = &result.body.leaves;
            let is_lost = |at: &usize| leaves.get(*at).is_none_or(Option::is_none);
            if open.iter().any(is_lost) {
                self.losers.push(result.sender);
            }
            let mut pairs = own.iter().zip(leaves).filter_map(|(a, b)| a.zip(*b));
            if pairs.any(|(a, b)| a != b) {
                unreliable.note(cx, result.sender);
            }
        }
    }

    /// Whether it is time to promise. Only a long wait makes the members that miss it unreliable: a
    /// slow one would miss every short wait, and so never get a long one again.
    pub(super) fn is_over(
        &self,
        cx: &Context,
        outside: &Outside<'_>,
        known: &mut Unreliable,
    ) -> bool {
        let (short, members) = (cx.short_timeout(), || cx.config.membership.ids());
        if self.open.is_empty() {
            return true;
        }
        let missing = || members().filter(|it| !self.heard.contains(it));
        if cx.has_come(self.since + outside.app_timeout.max(short)) {
            for member in missing() {
                known.note(cx, member);
                known.overdue.insert(member, cx.now() + UNRELIABLE_FOR);
            }
            return true;
        }
        let is_unreliable = |it: &ReplicaId| {
            let is_absent = !self.heard.contains(it) && (outside.is_absent)(*it);
            is_absent || self.losers.contains(it) || known.includes(cx, *it)
        };
        let is_short = self.open.iter().all(|it| *it == Finding::Differing)
            && members().filter(is_unreliable).count() > cx.members.f;
        // Otherwise each lost answer beside a dead member would hold up all clients.
        let is_in_vain = missing().all(|it| (outside.is_absent)(it) && known.is_overdue(cx, it));
        let starts = (is_short || is_in_vain).then_some(self.since).into_iter();
        let first = starts.chain(self.urged_since).min();
        first.is_some_and(|since| cx.has_come(since + short))
    }

    /// Before behavior version 8: the wait is short, and one response that is hopeless ends it.
    pub(super) fn is_over_without_marks(&self, cx: &Context, all: &Results, count: usize) -> bool {
        let missing = cx.members.n - all.0.len();
        let hopeless = (0..count).any(|at| all.most(at) + missing < cx.members.quorum);
        hopeless || cx.has_come(self.since + cx.short_timeout())
    }
}
