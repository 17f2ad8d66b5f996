//! How far bodies may be pruned, and which snapshots of a `Memory` or `Durable` app may be deleted.

use byzantine_consensus::Sequence;

/// How many usable snapshots are kept: while a peer fetches one, the next one must not replace it.
const KEPT: usize = 2;

/// How many unusable snapshots wait for a verified replacement. Bodies may have been pruned on any of
/// those that a replica had when it lost its last verified one.
const AWAITING: usize = KEPT + 1;

/// The most snapshots that [`Retention::superseded`] leaves, if the newest one is usable.
pub const MAX_SNAPSHOTS: usize = 2 * KEPT + AWAITING + 1;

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

impl Retention<Sequence> {
    /// What is [covered](Self::covered), but for one `window` below the newest verified snapshot of
    /// a `certified` sequence. A replica that follows without bodies stops at a certificate, up to
    /// a window beyond the pruned ones. It then needs a snapshot from there on that it can verify.
    pub fn prunable(&self, certified: Sequence, window: u64) -> Option<Sequence> {
        let newest = self.with(Standing::Verified).find(|it| *it <= certified)?;
        let reachable = Sequence(newest.0.saturating_sub(window));
        self.covered().map(|covered| covered.min(reachable))
    }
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
    /// two if a newer one is usable. Only a verified one replaces one that pruning may have relied on.
    pub fn superseded(&self) -> Vec<S> {
        let verified = self.newest_with(Standing::Verified);
        let newer = |standing| self.with(standing).filter(|it| Some(*it) > verified);
        let awaiting = newer(Standing::Defective).chain(newer(Standing::Doubtful).rev());
        let spared: Vec<S> = awaiting.take(AWAITING).chain(verified).collect();
        let (mut usable, mut others, mut superseded) = (0, 0, Vec::new());
        for &(sequence, standing) in &self.newest_first {
            if usable >= KEPT || (usable > 0 && others >= KEPT && !standing.is_usable()) {
                superseded.extend((!spared.contains(&sequence)).then_some(sequence));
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
        self.with(standing).next()
    }

    fn with(&self, standing: Standing) -> impl DoubleEndedIterator<Item = S> {
        let all = self.newest_first.iter();
        all.filter_map(move |(sequence, it)| (*it == standing).then_some(*sequence))
    }
}
