//! What the other members last said of themselves, and whose links have ended.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::context::Context;
use crate::limits::{EMPTY_PERIOD, EMPTY_WINDOWS};
use crate::{ReplicaId, Sequence, Status};

#[derive(Debug, Default)]
pub(crate) struct Peers {
    statuses: BTreeMap<ReplicaId, Status>,
    gone: BTreeSet<ReplicaId>,
    /// Empty batches proposed for each member since `period_began`.
    empty_batches: BTreeMap<ReplicaId, u64>,
    period_began: Duration,
}

impl Peers {
    pub(crate) const fn statuses(&self) -> &BTreeMap<ReplicaId, Status> {
        &self.statuses
    }

    /// Notes a STATUS, and tells whether it shows no progress.
    pub(crate) fn on_status(&mut self, from: ReplicaId, status: Status) -> bool {
        self.statuses
            .insert(from, status)
            .is_none_or(|before| before == status)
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

    /// Whether a member says that it neither proposes nor prepares in this view.
    pub(crate) fn sits_out(&self, cx: &Context, member: ReplicaId) -> bool {
        let says = |it: &Status| it.sits_out && it.view == cx.view;
        self.abstains(cx, member) || self.statuses.get(&member).is_some_and(says)
    }

    fn abstains(&self, cx: &Context, member: ReplicaId) -> bool {
        let says = self
            .statuses
            .get(&member)
            .is_some_and(|it| it.awaits.is_some());
        says || (member == cx.own() && !cx.votes)
    }

    /// Rule 25: whether fewer than q members take part in this view, while q would in the next.
    pub(crate) fn are_too_few(&self, cx: &Context) -> bool {
        let able = || {
            cx.config
                .membership
                .ids()
                .filter(|id| !self.is_gone(*id) && !self.abstains(cx, *id))
        };
        self.statuses.values().any(|it| it.sits_out)
            && able().filter(|id| !self.sits_out(cx, *id)).count() < cx.members.quorum()
            && able().count() >= cx.members.quorum()
    }

    /// The members that say that their ledger has a sequence.
    pub(crate) fn having(&self, sequence: Sequence) -> impl Iterator<Item = ReplicaId> + Clone {
        self.statuses
            .iter()
            .filter(move |(_, it)| it.certified >= sequence)
            .map(|(id, _)| *id)
    }

    /// The other members whose links are up, from `likeliest` on.
    pub(crate) fn beginning_with(&self, cx: &Context, likeliest: ReplicaId) -> Vec<ReplicaId> {
        let others = cx.config.membership.ids().filter(|id| *id != cx.own());
        let mut up: Vec<ReplicaId> = others.filter(|id| !self.is_gone(*id)).collect();
        up.sort_by_key(|id| id.0.wrapping_sub(likeliest.0));
        up
    }

    /// Rule 30: whether an idle primary proposes an empty batch for a member that abstains. Each
    /// member has a share of them, so that a liar cannot fill the ledger.
    pub(crate) fn grant_empty_batch(&mut self, cx: &Context, sequence: Sequence) -> bool {
        if cx.now.monotonic >= self.period_began + EMPTY_PERIOD {
            self.period_began = cx.now.monotonic;
            self.empty_batches.clear();
        }
        let mut waiting = self
            .statuses
            .iter()
            .filter(|(_, it)| it.awaits >= Some(sequence));
        waiting.any(|(member, _)| {
            let asked = self.empty_batches.entry(*member).or_default();
            *asked += 1;
            *asked <= EMPTY_WINDOWS * cx.config.window
        })
    }
}
