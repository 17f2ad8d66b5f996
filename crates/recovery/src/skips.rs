//! Rule 83: how the members agree to skip a restart point at which their apps fail to stop.
//!
//! They agree over their links and not in the log: by the time that a stop has failed, the calls that
//! wait behind the point may fill the window, and no vote could be ordered.

use borsh::{BorshDeserialize, BorshSerialize};

/// What one member says about skipping.
#[derive(Debug, Clone, Default, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub struct SkipReport {
    /// The point that it wants to skip. It says so until the point is decided, also after a crash.
    pub supports: Option<u64>,
    /// The first and the last of each run of points that it has skipped.
    pub skipped: Vec<(u64, u64)>,
    /// The last point at which it has a snapshot; 0 if there is none.
    pub restarted: u64,
}

/// What the other members say.
#[derive(Debug, Clone)]
pub struct Skips<'a> {
    others: Vec<&'a SkipReport>,
    weak_quorum: usize,
    quorum: usize,
}

impl SkipReport {
    fn has_skipped(&self, point: u64) -> bool {
        let contains = |(first, last): &(u64, u64)| (*first..=*last).contains(&point);
        self.skipped.iter().any(contains)
    }
}

impl<'a> Skips<'a> {
    /// The reports of the other members, with f+1 and q.
    pub fn new(
        others: impl IntoIterator<Item = &'a SkipReport>,
        (weak_quorum, quorum): (usize, usize),
    ) -> Self {
        Self {
            others: others.into_iter().collect(),
            weak_quorum,
            quorum,
        }
    }

    /// Rule 83: whether a member without a snapshot at this point skips it. `supports` is the point
    /// that the member itself wants to skip. Once f+1 members have a snapshot there, the member
    /// takes theirs, because they would not follow a single member.
    pub fn is_agreed(&self, point: u64, supports: Option<u64>) -> bool {
        let supporters = self.supporters(point) + usize::from(supports == Some(point));
        (supporters >= self.quorum && self.holders(point) < self.weak_quorum)
            || self.is_skipped(point)
    }

    /// Rule 83: whether a member skips this point even if it has a snapshot there. Support is not
    /// enough, since the supporters may count that snapshot to [refuse](Self::is_refused) the skip.
    pub fn is_skipped(&self, point: u64) -> bool {
        self.count(|it| it.has_skipped(point)) >= self.weak_quorum
    }

    /// Rule 83: whether a supporter that now has a snapshot at this point may go on from it. With a
    /// quorum of snapshots, too few can still skip to get a response certified.
    pub fn is_refused(&self, point: u64) -> bool {
        self.holders(point) + 1 >= self.quorum
    }

    fn supporters(&self, point: u64) -> usize {
        self.count(|it| it.supports == Some(point) || it.has_skipped(point))
    }

    fn holders(&self, point: u64) -> usize {
        self.count(|it| it.restarted >= point && !it.has_skipped(point))
    }

    fn count(&self, says: impl Fn(&SkipReport) -> bool) -> usize {
        self.others.iter().filter(|it| says(it)).count()
    }
}
