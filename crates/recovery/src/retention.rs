//! How far bodies may be pruned, and which snapshots of a `Memory` or `Durable` app may be deleted.

/// How many usable snapshots are kept: while a peer fetches one, the next one must not replace it.
const KEPT: usize = 2;

/// The most snapshots that [`Retention::superseded`] leaves, if the newest one is usable.
pub const MAX_SNAPSHOTS: usize = 2 * KEPT + 1;

/// What a replica knows about one of its snapshots.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Standing {
    /// Its app has diverged since, or it is unverified and failed to load.
    Doubtful,
    /// It is verified, but failed to load. The cause may pass.
    Defective,
    /// Only this replica speaks for it.
    Unverified,
    /// Other replicas, or a certified response, speak for it.
    Verified,
}

impl Standing {
    const fn is_usable(self) -> bool {
        matches!(self, Self::Unverified | Self::Verified)
    }
}

/// A replica's snapshots, by their sequences `S`.
#[derive(Debug)]
pub struct Retention<S> {
    newest_first: Vec<(S, Standing)>,
}

impl<S: Copy + Ord> Retention<S> {
    /// The snapshots may be in any order.
    pub fn new(snapshots: impl IntoIterator<Item = (S, Standing)>) -> Self {
        let mut newest_first = Vec::from_iter(snapshots);
        newest_first.sort_by_key(|(sequence, _)| std::cmp::Reverse(*sequence));
        Self { newest_first }
    }

    /// The newest snapshot that the app may be given.
    pub fn newest(&self) -> Option<S> {
        self.usable().next()
    }

    /// The sequence up to which bodies may be pruned: a replay can still start from either of two
    /// snapshots, and one of them is verified.
    pub fn covered(&self) -> Option<S> {
        self.older().min(self.newest_with(Standing::Verified))
    }

    /// Whether more could be pruned if a recent snapshot were verified.
    pub fn is_held_back(&self) -> bool {
        self.covered() < self.older()
    }

    /// Those that may be deleted: all that are older than two usable ones, and unusable ones beyond
    /// two if a newer one is usable. Only a verified one replaces the last verified one.
    pub fn superseded(&self) -> Vec<S> {
        let verified = self.newest_with(Standing::Verified);
        let spared = verified.or_else(|| self.newest_with(Standing::Defective));
        let (mut usable, mut others, mut superseded) = (0, 0, Vec::new());
        for &(sequence, standing) in &self.newest_first {
            if usable >= KEPT || (usable > 0 && others >= KEPT && !standing.is_usable()) {
                superseded.extend((spared != Some(sequence)).then_some(sequence));
            } else if standing.is_usable() {
                usable += 1;
            } else {
                others += 1;
            }
        }
        superseded
    }

    fn usable(&self) -> impl Iterator<Item = S> {
        let usable = self.newest_first.iter().filter(|(_, it)| it.is_usable());
        usable.map(|(sequence, _)| *sequence)
    }

    fn older(&self) -> Option<S> {
        self.usable().nth(KEPT - 1)
    }

    fn newest_with(&self, standing: Standing) -> Option<S> {
        let found = self.newest_first.iter().find(|(_, it)| *it == standing);
        found.map(|(sequence, _)| *sequence)
    }
}
