//! Rules 81 and 82: when a member votes for a restart point, and when the votes make one.

use borsh::{BorshDeserialize, BorshSerialize};

/// The agreed time, in milliseconds, that must lie between a restart point and a later one for a repair.
pub const REPAIR_INTERVAL_MS: u64 = 120_000;

/// A member's vote for a restart point.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, BorshSerialize, BorshDeserialize)]
pub struct PointVote {
    covering: u64,
    is_repair: bool,
}

/// The last restart point, whether it was taken or skipped. The default is the start of the log.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash)]
pub struct LastPoint {
    ordinal: u64,
    time: u64,
}

/// What a member knows when it decides on its vote.
#[derive(Debug, Clone, Copy, Default)]
pub struct PointVoter {
    /// The last restart point that the member's app has reached.
    pub last_point: LastPoint,
    /// The last call that is meant for the app.
    pub last_call: u64,
    /// The call that a snapshot must include, on an administrator's order or because the whole
    /// service is stopping.
    pub demanded: Option<u64>,
    /// The call at which the member's replay has differed.
    pub differs_at: Option<u64>,
    /// Whether the member's app is up to date.
    pub is_serving: bool,
    /// Whether the member's settings declare the app crash-safe, so that no stop can fail.
    pub is_crash_safe: bool,
}

impl PointVote {
    /// A vote for a point at or after the call `covering`, on an administrator's order or because
    /// the whole service is stopping.
    pub const fn demand(covering: u64) -> Self {
        Self {
            covering,
            is_repair: false,
        }
    }

    /// A vote for a point at or after the call `covering`, to repair an app.
    pub const fn repair(covering: u64) -> Self {
        Self {
            covering,
            is_repair: true,
        }
    }

    /// The call that the point must include. Any point at or after it satisfies the vote, so a vote
    /// can cause only one point.
    pub const fn covering(self) -> u64 {
        self.covering
    }
}

impl LastPoint {
    /// The point after the call `ordinal`, at the agreed `time` in milliseconds.
    pub const fn new(ordinal: u64, time: u64) -> Self {
        Self { ordinal, time }
    }

    /// The last call before the point.
    pub const fn ordinal(self) -> u64 {
        self.ordinal
    }

    /// Rule 82: whether these votes of distinct members make the next point at this agreed time.
    pub fn yields_to(self, votes: &[PointVote], weak_quorum: usize, time: u64) -> bool {
        let open = votes.iter().filter(|it| it.covering > self.ordinal);
        let counts = |it: &&PointVote| !it.is_repair || self.allows_repair(time);
        open.filter(counts).count() >= weak_quorum
    }

    const fn allows_repair(self, time: u64) -> bool {
        self.ordinal == 0 || time >= self.time.saturating_add(REPAIR_INTERVAL_MS)
    }
}

impl PointVoter {
    /// Rule 81: the member's vote at the time `now`, given the votes of the other members.
    pub fn vote(&self, others: &[PointVote], now: u64) -> Option<PointVote> {
        let last = self.last_point.ordinal;
        if let Some(covering) = self.demanded.filter(|it| *it > last) {
            return Some(PointVote::demand(covering));
        }
        // After a failed stop the healthy replicas would replay too, and meet the same difference.
        if !self.is_crash_safe {
            return None;
        }
        let is_open = |it: &PointVote| (last + 1..=self.last_call).contains(&it.covering);
        let seconds =
            self.is_serving && self.last_point.allows_repair(now) && others.iter().any(is_open);
        let covering = self.differs_at.or(seconds.then_some(last + 1));
        covering.map(PointVote::repair)
    }
}
