//! When a VIEW-CHANGE and a NEW-VIEW are valid, and what a new view demands. (OSDI'99 §4.4)

use crate::{Batch, BatchId, Members, NewView, Rejection, Result, Sequence, ViewChange, ensure};

/// What a primary must propose before anything else.
#[derive(Debug, Default)]
pub(crate) struct Demands {
    /// For the sequences after the certificate with which the view begins, without a gap.
    pub(crate) batches: Vec<BatchId>,
    /// The last of these, or else that of the certificate. Batches above it are fresh.
    pub(crate) last: Sequence,
}

impl Demands {
    /// Rule 39: what view 0 demands. A later configuration starts with an empty batch, so that it
    /// has a certificate of its own before it has a request. Rule 73: the batches that a recovery
    /// carries take the place of that one.
    pub(crate) fn initial(members: &Members) -> Self {
        let mut batches: Vec<_> = members.carried().collect();
        if batches.is_empty() && members.start().0 > 0 {
            batches.push(Batch::empty(members.start().next()).id());
        }
        let last = batches.last().map_or_default(|id| id.sequence);
        Self { batches, last }
    }
}

impl ViewChange {
    /// Checks its certificate and its proofs.
    pub(crate) fn check(&self, members: &Members, window: u64) -> Result {
        let certified = self.certified().max(members.start());
        let votes = || self.prepared.iter().map(|it| it.vote);
        let sound = (self.checkpoint.is_none() || certified > members.start())
            && votes().is_sorted_by(|one, next| one.sequence < next.sequence)
            && votes().all(|it| it.sequence > certified && it.sequence <= certified + window)
            && votes().all(|it| it.view < self.view());
        ensure(sound, Rejection::Certificate)?;
        self.suspicions.check(members)?;
        if let Some(checkpoint) = &self.checkpoint {
            checkpoint.check(members)?;
        }
        let mut proofs = self.prepared.iter();
        proofs.try_for_each(|it| it.check(members).map(drop))
    }
}

impl NewView {
    /// Checks that it has valid VIEW-CHANGEs of q members for its view.
    pub(crate) fn check(&self, members: &Members, window: u64) -> Result {
        let count = self.view_changes.len();
        ensure(count == members.quorum, Rejection::Certificate)?;
        members.check_each(&self.view_changes, |it| it.view() == self.view)?;
        self.bodies().try_for_each(|it| it.check(members, window))
    }

    /// Rule 28: above the highest certificate, the batch proved in the highest view, else an
    /// empty one. What committed was proved on q disks, so any q VIEW-CHANGEs show its proof, or
    /// one of a later view for the same batch, or a certificate above it.
    pub(crate) fn demands(&self, members: &Members) -> Demands {
        let certified = self.bodies().map(ViewChange::certified);
        let start = certified.fold(members.start(), Ord::max);
        let proofs = || self.bodies().flat_map(|it| &it.prepared).map(|it| it.vote);
        let lowest = start.max(Demands::initial(members).last);
        let last = proofs().map(|vote| vote.sequence).fold(lowest, Ord::max);
        let demand = |at| {
            let proofs = proofs().filter(|it| it.sequence.0 == at);
            let highest = proofs.max_by_key(|it| it.view).map(|it| it.batch());
            let carried = members.carried().find(|it| it.sequence.0 == at);
            (carried.or(highest)).unwrap_or_else(|| Batch::empty(Sequence(at)).id())
        };
        let batches = (start.next().0..=last.0).map(demand).collect();
        Demands { batches, last }
    }

    pub(crate) fn bodies(&self) -> impl Iterator<Item = &ViewChange> {
        self.view_changes.iter().map(|signed| &signed.body)
    }
}
