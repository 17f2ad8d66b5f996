//! Which snapshots more than one survivor's app speaks for. It does no I/O.
//!
//! An app can lose data without any response showing it. If all new members began with its snapshot,
//! they would agree on the loss, and certify it.

use std::collections::BTreeSet;

use byzantine_proof::{Digest, ReplicaId};

use super::snapshots::{Mark, Snapshot};

/// What the reports say about snapshots, and what the administrators trust beyond that.
#[derive(Debug, Clone)]
pub(super) struct Confirmation {
    reported: Vec<(ReplicaId, Snapshot)>,
    /// How many holders confirm a snapshot that has no mark.
    enough: usize,
    /// The snapshot that the configuration names.
    floor: Option<Digest>,
    pub(super) trusted: Trusted,
}

/// The unconfirmed snapshots that may be used if nothing else rebuilds the app.
#[derive(Debug, Clone)]
pub(super) enum Trusted {
    /// While the plan is being made.
    Any,
    Only(Option<Snapshot>),
}

/// Why a snapshot is confirmed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Ground {
    Configuration,
    Holders(BTreeSet<ReplicaId>),
    /// A replica has recorded what it learned from the others.
    Mark(Mark),
}

impl Confirmation {
    pub(super) const fn new(
        reported: Vec<(ReplicaId, Snapshot)>,
        enough: usize,
        floor: Option<Digest>,
    ) -> Self {
        Self {
            reported,
            enough,
            floor,
            trusted: Trusted::Any,
        }
    }

    /// A mark yields to another snapshot of the same place that is certified or agreed. Two verified
    /// ones may differ, since an app can write one state in several ways.
    pub(super) fn ground(&self, snapshot: &Snapshot) -> Option<Ground> {
        let outweighs = |other: &Snapshot| {
            other.is_rival_of(snapshot)
                && (other.mark() == Mark::Certified || self.agreement(other).is_some())
        };
        self.agreement(snapshot).or_else(|| {
            let marks = self.copies(snapshot).map(|(_, it)| it.mark());
            let mark = marks.fold(snapshot.mark(), Mark::max);
            let stands = mark > Mark::None && !self.reported.iter().any(|(_, it)| outweighs(it));
            stands.then_some(Ground::Mark(mark))
        })
    }

    pub(super) fn confirms(&self, snapshot: &Snapshot) -> bool {
        self.ground(snapshot).is_some()
    }

    /// A report of the first format may lack the digest.
    pub(super) fn trusts(&self, snapshot: &Snapshot) -> bool {
        match &self.trusted {
            Trusted::Any => true,
            Trusted::Only(one) => one
                .as_ref()
                .is_some_and(|it| it.place() == snapshot.place() && !it.is_rival_of(snapshot)),
        }
    }

    fn agreement(&self, snapshot: &Snapshot) -> Option<Ground> {
        if self.floor == Some(snapshot.digest()?) {
            return Some(Ground::Configuration);
        }
        let holders: BTreeSet<_> = self.copies(snapshot).map(|(id, _)| *id).collect();
        (holders.len() >= self.enough).then_some(Ground::Holders(holders))
    }

    fn copies(&self, snapshot: &Snapshot) -> impl Iterator<Item = &(ReplicaId, Snapshot)> {
        self.reported
            .iter()
            .filter(|(_, it)| it.is_copy_of(snapshot))
    }
}

#[cfg(test)]
mod tests {
    use super::super::snapshots::tests::snapshot;
    use super::*;

    /// Which of these snapshots of one place are confirmed, each by replica, content and mark.
    fn confirmed(all: &[(u8, &str, Mark)]) -> Vec<bool> {
        let of =
            |(id, content, mark): &(u8, &str, Mark)| (ReplicaId(*id), snapshot(8, content, *mark));
        let known = Confirmation::new(all.iter().map(of).collect(), 2, Some(Digest::of(b"floor")));
        all.iter().map(|it| known.confirms(&of(it).1)).collect()
    }

    #[test]
    fn a_snapshot_needs_a_mark_or_enough_holders_and_no_weightier_rival() {
        use Mark::{Certified, None, Verified};
        for (all, expected) in [
            (&[(0, "a", None)][..], &[false][..]),
            (&[(0, "floor", None)], &[true]),
            (&[(0, "a", Verified)], &[true]),
            (&[(0, "a", None), (1, "a", None)], &[true, true]),
            (&[(0, "a", None), (0, "a", None)], &[false, false]),
            (&[(0, "a", None), (1, "b", None)], &[false, false]),
            (&[(0, "a", None), (1, "b", Certified)], &[false, true]),
            (&[(0, "a", Verified), (1, "b", Verified)], &[true, true]),
            (&[(0, "a", Verified), (1, "b", Certified)], &[false, true]),
            (&[(0, "a", Certified), (1, "b", Certified)], &[false, false]),
            (
                &[(0, "a", Certified), (1, "b", None), (2, "b", None)],
                &[false, true, true],
            ),
        ] {
            assert_eq!(confirmed(all), expected, "{all:?}");
        }
    }

    #[test]
    fn snapshots_without_digests_confirm_nothing() {
        let mut old = snapshot(8, "a", Mark::None);
        old.claim = None;
        let both = [0, 1].map(|id| (ReplicaId(id), old.clone()));
        assert!(!Confirmation::new(both.to_vec(), 2, None).confirms(&old));
    }
}
