//! When a snapshot may be deleted, and how far bodies may be pruned.
//!
//! A failure can hit every replica at once, so no rule relies on the peers' copies. A snapshot is
//! deleted only in the cases below. The sidecar's `storage` module does the I/O.
//!
//! # It has a durable replacement
//!
//! | State type | What stays | Decided by |
//! |---|---|---|
//! | `Memory`, `Durable` | The two newest usable snapshots, the newest verified one, a few unusable ones that await a verified replacement, and the floor | [`Retention::superseded`] |
//! | `Memory`, `Durable` | No doubtful one below a snapshot that was just certified, or confirmed by the app | [`Catalog::doubtful_before`](crate::Catalog::doubtful_before) |
//! | `Directory` | The two newest certified snapshots, a few others that are not older, and each that a peer is fetching. A chunk stays while a snapshot uses it. | [`DirectoryRetention::keeps`] |
//!
//! A new snapshot also replaces one at its own sequence, unless that is
//! [verified](crate::Catalog::is_verified_at). Snapshots that may lack random numbers replace no
//! bodies: see [`Origin::limit`](crate::Origin::limit).
//!
//! # It must not be used
//!
//! | Case | Decided by |
//! |---|---|
//! | It does not continue the *floor*, the snapshot with which this app version began | [`Floor::admits`](crate::Floor::admits) |
//! | It came from a single peer, and failed to restore, or the sidecar restarted before the app confirmed it. Any other is kept with a defect. | [`RestoreFailure::defect`](crate::RestoreFailure::defect) |
//! | It is an uncertified `Directory` snapshot, and the app was outvoted or its replay differed. Those of other state types are only marked as doubtful. | The sidecar's `DirectorySnapshots::discard_uncertified` |
//! | It contains a void write whose removal an administrator has approved | The sidecar's `lacks_void_writes` |
//!
//! # Its app version is no longer needed
//!
//! When no switch is proposed, the sidecar's `Versions::tidy` deletes all handover snapshots, and the
//! snapshots of every version but the current and the previous one. A new handover snapshot replaces
//! that of an earlier attempt.

use byzantine_consensus::Sequence;

/// How many usable snapshots are kept: while a peer fetches one, the next one must not replace it.
const KEPT: usize = 2;

/// How many unusable snapshots wait for a verified replacement. Bodies may have been pruned on any of
/// those that a replica had when it lost its last verified one.
const AWAITING: usize = KEPT + 1;

/// The most snapshots that [`Retention::superseded`] leaves, if the newest one is usable.
pub const MAX_SNAPSHOTS: usize = 2 * KEPT + AWAITING + 1;

/// How many certified snapshots of a `Directory` app are kept.
pub const CERTIFIED_SNAPSHOTS: usize = 2;

/// How many uncertified ones are kept, of clean and of unclean shutdowns each.
pub const UNCERTIFIED_SNAPSHOTS: usize = 2;

/// What a replica knows about a snapshot of a `Memory` or `Durable` app.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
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
        let reachable = self.reachable(certified, window)?;
        self.covered().map(|covered| covered.min(reachable))
    }

    /// The sequence below which a peer can do without bodies and still find a snapshot, if they
    /// begin at `first` here. That is `first`, unless it is beyond what may be
    /// [pruned](Self::prunable): the last step without bodies may have passed the pruned ones by
    /// less than a `window`.
    pub fn assured(&self, first: Sequence, certified: Sequence, window: u64) -> Sequence {
        let before_step = Sequence(first.next().0.saturating_sub(window));
        let reachable = self.reachable(certified, window);
        let assured = reachable.map_or(before_step, |it| it.next().max(before_step));
        assured.min(first)
    }

    fn reachable(&self, certified: Sequence, window: u64) -> Option<Sequence> {
        let newest = self.with(Standing::Verified).find(|it| *it <= certified)?;
        Some(Sequence(newest.0.saturating_sub(window)))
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

    /// The snapshots that may be deleted: all that are older than two usable ones, and unusable
    /// ones beyond two if a newer one is usable. Only a verified one replaces one that pruning may
    /// have relied on.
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

/// What a replica knows about a snapshot of a `Directory` app.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DirectoryStanding {
    /// A chunk is missing. A repair can still use the others.
    Incomplete,
    /// It was only ever taken after unclean shutdowns.
    Unclean,
    /// No quorum has confirmed it yet.
    Uncertified,
    /// A quorum has the same one.
    Certified,
}

/// One pass over the snapshots of a `Directory` app: the newest first, and of two at one restart
/// point the certified one first.
#[derive(Debug, Default)]
pub struct DirectoryRetention {
    incomplete: usize,
    unclean: usize,
    uncertified: usize,
    certified: usize,
    /// The restart point of the newest certified snapshot.
    superseded_before: u64,
}

impl DirectoryRetention {
    /// Whether the next snapshot stays. It was taken after the call `ordinal`, and is `leased` while
    /// a peer fetches it. Each kind has its own limit, so unclean snapshots displace only each other.
    pub fn keeps(&mut self, ordinal: u64, standing: DirectoryStanding, leased: bool) -> bool {
        let (count, limit) = match standing {
            DirectoryStanding::Incomplete => (&mut self.incomplete, 1),
            DirectoryStanding::Unclean => (&mut self.unclean, UNCERTIFIED_SNAPSHOTS),
            DirectoryStanding::Uncertified => (&mut self.uncertified, UNCERTIFIED_SNAPSHOTS),
            DirectoryStanding::Certified => (&mut self.certified, CERTIFIED_SNAPSHOTS),
        };
        *count += 1;
        let is_certified = standing == DirectoryStanding::Certified;
        if is_certified {
            self.superseded_before = self.superseded_before.max(ordinal);
        }
        leased || (*count <= limit && (is_certified || ordinal >= self.superseded_before))
    }
}
