//! When a VIEW-CHANGE and a NEW-VIEW are valid, and what a new view demands. (OSDI'99 §4.4)

use std::collections::BTreeMap;

use crate::{Batch, Digest, Members, NewView, Rejection, Sequence, ViewChange};

/// What a primary must propose before anything else.
#[derive(Debug, Default)]
pub(crate) struct Demands {
    /// The certificate with which the view begins.
    pub(crate) start: Sequence,
    /// The sequences that follow it, without a gap.
    pub(crate) batches: BTreeMap<Sequence, Digest>,
}

impl Demands {
    /// The sequence above which batches are fresh.
    pub(crate) fn last(&self) -> Sequence {
        self.batches
            .last_key_value()
            .map_or(self.start, |(at, _)| *at)
    }
}

impl ViewChange {
    /// Checks its certificate and its proofs.
    pub(crate) fn check(&self, members: &Members, window: u64) -> Result<(), Rejection> {
        let (certified, votes) = (self.certified(), || self.prepared.iter().map(|it| it.vote));
        let sound = votes().is_sorted_by(|one, next| one.sequence < next.sequence)
            && votes().all(|it| it.sequence > certified && it.sequence <= certified + window)
            && votes().all(|it| it.view < self.view());
        if !sound {
            return Err(Rejection::Certificate);
        }
        self.suspicions.check(members)?;
        self.checkpoint
            .iter()
            .try_for_each(|it| it.check(members).map(drop))?;
        self.prepared
            .iter()
            .try_for_each(|it| it.check(members).map(drop))
    }
}

impl NewView {
    /// Checks that it has valid VIEW-CHANGEs of q members for its view.
    pub(crate) fn check(&self, members: &Members, window: u64) -> Result<(), Rejection> {
        if self.view_changes.len() != members.quorum() {
            return Err(Rejection::Certificate);
        }
        members.check_each(&self.view_changes, |it| it.view() == self.view)?;
        self.bodies().try_for_each(|it| it.check(members, window))
    }

    /// Rule 28: above the highest certificate, the batch proved in the highest view, else an
    /// empty one. What committed was proved on q disks, so any q VIEW-CHANGEs show its proof, or
    /// one of a later view for the same batch, or a certificate above it.
    pub(crate) fn demands(&self) -> Demands {
        let start = self
            .bodies()
            .map(ViewChange::certified)
            .max()
            .unwrap_or_default();
        let proofs = || self.bodies().flat_map(|it| &it.prepared).map(|it| it.vote);
        let last = proofs().map(|vote| vote.sequence).max().unwrap_or(start);
        let demand = |sequence| {
            let highest = proofs()
                .filter(|it| it.sequence == sequence)
                .max_by_key(|it| it.view);
            let empty = || Batch::empty(sequence).digest();
            (sequence, highest.map_or_else(empty, |vote| vote.digest))
        };
        let batches = (start.next().0..=last.0)
            .map(Sequence)
            .map(demand)
            .collect();
        Demands { start, batches }
    }

    pub(crate) fn bodies(&self) -> impl Iterator<Item = &ViewChange> {
        self.view_changes.iter().map(|signed| &signed.body)
    }
}
