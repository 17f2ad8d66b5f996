//! Whether the app needs its [`Origin`] besides its snapshots, and whether that is still here.

use std::sync::Arc;

use byzantine_base::runtime::tasks::lock;
use byzantine_consensus::Sequence;
use byzantine_consensus::limits::WINDOW;
use byzantine_recovery::Origin;

use super::{Floor, Snapshots};

/// What the settings ask for.
#[derive(Clone)]
pub(super) struct Need {
    origin: Origin,
    /// Where the ledger's bodies begin.
    first_bodies: Arc<dyn Fn() -> Sequence + Send + Sync>,
}

impl Snapshots {
    /// Sets the app's origin, and a callback for the first sequence whose bodies are kept.
    pub fn set_origin(
        &self,
        origin: Origin,
        first_bodies: impl Fn() -> Sequence + Send + Sync + 'static,
    ) {
        let first_bodies = Arc::new(first_bodies);
        lock(&self.state).origin = Some(Need {
            origin,
            first_bodies,
        });
    }

    /// Once a later call is pruned, keeping the others would save nothing.
    pub fn origin(&self) -> Origin {
        let need = lock(&self.state).origin.clone();
        let first_needed = self.origin_sequence().next();
        let whole = need.filter(|it| (it.first_bodies)() <= first_needed);
        whole.map_or(Origin::Unneeded, |it| it.origin)
    }

    /// Whether a rebuild can start from the origin, and also from a later snapshot.
    pub fn has_both_starts(&self) -> bool {
        self.origin() != Origin::Unneeded
            && self.missing_floor().is_none()
            && self.newest() > Some(self.origin_sequence())
    }

    /// The floor's sequence, if it is to be fetched in preference to later snapshots.
    pub fn needed_floor(&self) -> Option<Sequence> {
        let floor = self.missing_floor()?;
        self.origin().is_kept().then_some(floor.sequence)
    }

    /// How far bodies may be pruned if snapshots allow it up to `covered`.
    pub fn sparing_origin(&self, covered: Sequence) -> Option<Sequence> {
        self.origin().limit(covered, self.floor(), WINDOW)
    }

    fn origin_sequence(&self) -> Sequence {
        self.floor().map_or(Sequence(0), |it| it.sequence)
    }

    fn missing_floor(&self) -> Option<Floor> {
        self.floor()
            .filter(|it| self.stored_at(it.sequence).is_none())
    }
}

#[cfg(test)]
mod tests {
    use byzantine_proof::Digest;

    use super::super::tests::store;
    use super::*;

    #[test]
    fn a_ledger_that_has_pruned_goes_on_until_a_switch_gives_it_a_new_origin() {
        let directory = tempfile::tempdir().unwrap();
        let snapshots = Arc::new(Snapshots::open(directory.path().to_owned()).unwrap());
        let limit = || snapshots.sparing_origin(Sequence(900)).map(|it| it.0);
        snapshots.set_origin(Origin::Kept, || Sequence(1));
        assert!(!snapshots.has_both_starts());
        store(&snapshots, 128, b"state");
        assert_eq!((limit(), snapshots.has_both_starts()), (None, true));

        snapshots.set_origin(Origin::Kept, || Sequence(2));
        assert_eq!((limit(), snapshots.has_both_starts()), (Some(900), false));

        let digest = store(&snapshots, 500, b"migrated").digest();
        let floor = Floor::new(Sequence(500), 5000, digest);
        snapshots.set_floor(floor).unwrap();
        assert_eq!(limit(), Some(500 - WINDOW));
        assert!(!snapshots.has_both_starts());
        store(&snapshots, 512, b"state");
        assert!(snapshots.has_both_starts());
        assert_eq!(snapshots.needed_floor(), None);
    }

    #[test]
    fn a_floor_that_is_not_here_is_no_start_and_is_needed_only_if_it_is_kept() {
        let directory = tempfile::tempdir().unwrap();
        let snapshots = Arc::new(Snapshots::open(directory.path().to_owned()).unwrap());
        let floor = Floor::new(Sequence(500), 5000, Digest::of(b"elsewhere"));
        snapshots.set_floor(floor).unwrap();
        store(&snapshots, 512, b"state");
        for (origin, needed) in [
            (Origin::Fallback, None),
            (Origin::Kept, Some(floor.sequence)),
        ] {
            snapshots.set_origin(origin, || Sequence(1));
            assert_eq!(snapshots.needed_floor(), needed);
            assert!(!snapshots.has_both_starts());
        }
    }
}
