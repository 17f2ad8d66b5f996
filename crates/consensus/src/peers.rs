//! What the other members last said of themselves, and whose links have ended.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::limits::{EMPTY_PERIOD, EMPTY_WINDOWS};
use crate::{Context, ReplicaId, Sequence, Status, Statuses};

#[derive(Debug, Default)]
pub(crate) struct Peers {
    statuses: Statuses,
    gone: BTreeSet<ReplicaId>,
    /// Empty batches proposed for each member since `period_began`.
    empty_batches: BTreeMap<ReplicaId, u64>,
    period_began: Duration,
}

impl Peers {
    pub(crate) const fn statuses(&self) -> &Statuses {
        &self.statuses
    }

    /// Notes a STATUS, and tells whether it shows no progress.
    pub(crate) fn on_status(&mut self, from: ReplicaId, status: Status) -> bool {
        self.statuses.insert(from, status).unwrap_or(status) == status
    }

    pub(crate) fn connected(&mut self, member: ReplicaId) {
        self.gone.remove(&member);
    }

    pub(crate) fn disconnected(&mut self, member: ReplicaId) {
        self.gone.insert(member);
        self.statuses.remove(&member);
    }

    pub(crate) fn is_gone(&self, member: ReplicaId) -> bool {
        self.gone.contains(&member)
    }

    /// Rule 88: whether another member has no link, or says that it abstains.
    pub(crate) fn is_absent(&self, member: ReplicaId) -> bool {
        let status = self.statuses.get(&member);
        self.is_gone(member) || status.is_none_or(|it| it.awaits.is_some())
    }

    /// Whether a member says that it neither proposes nor prepares in this view.
    fn sits_out(&self, cx: &Context, member: ReplicaId) -> bool {
        let says = |it: &Status| it.sits_out && it.view == cx.view;
        self.abstains(cx, member) || self.statuses.get(&member).is_some_and(says)
    }

    fn abstains(&self, cx: &Context, member: ReplicaId) -> bool {
        let awaits = self.statuses.get(&member).and_then(|it| it.awaits);
        awaits.is_some() || (member == cx.own() && !cx.votes)
    }

    /// Rule 25: whether the primary takes no part in this view; or fewer than q members do, while
    /// q would in the next.
    pub(crate) fn block_view(&self, cx: &Context) -> bool {
        let able = || self.reachable(cx).filter(|id| !self.abstains(cx, *id));
        let too_few = self.statuses.values().any(|it| it.sits_out)
            && able().filter(|id| !self.sits_out(cx, *id)).count() < cx.members.quorum
            && able().count() >= cx.members.quorum;
        too_few || self.sits_out(cx, cx.primary())
    }

    /// The members that say that their ledger has a sequence.
    pub(crate) fn having(&self, sequence: Sequence) -> impl Iterator<Item = ReplicaId> {
        let all = self.statuses.iter();
        all.filter_map(move |(id, it)| (it.certified >= sequence).then_some(*id))
    }

    fn reachable(&self, cx: &Context) -> impl Iterator<Item = ReplicaId> {
        cx.config.membership.ids().filter(|id| !self.is_gone(*id))
    }

    /// The member to ask after so many `tries`: those whose links are up in turn, from `first` on.
    pub(crate) fn to_ask(&self, cx: &Context, first: ReplicaId, tries: usize) -> Option<ReplicaId> {
        let mut others: Vec<_> = self.reachable(cx).filter(|id| *id != cx.own()).collect();
        others.sort_by_key(|id| id.0.wrapping_sub(first.0));
        Some(others[tries.checked_rem(others.len())?])
    }

    /// Rule 30: whether an idle primary proposes an empty batch for a member that abstains. Each
    /// member has a share of them, so that a faulty replica cannot fill the ledger.
    pub(crate) fn grant_empty_batch(&mut self, cx: &Context, sequence: Sequence) -> bool {
        if cx.now() >= self.period_began + EMPTY_PERIOD {
            self.period_began = cx.now();
            self.empty_batches.clear();
        }
        let all = self.statuses.iter();
        let mut waiting = all.filter(|(_, it)| it.awaits >= Some(sequence));
        waiting.any(|(member, _)| {
            let asked = self.empty_batches.entry(*member).or_default();
            *asked += 1;
            *asked <= EMPTY_WINDOWS * cx.config.window
        })
    }
}
