//! The names of earlier releases. The crate's root re-exports them; new code uses none.

use crate::point_votes::{PointVote, PointVoter};

pub use crate::point_votes::{PointVote as Wish, PointVoter as Wisher};
pub use crate::skips::SkipReport as SkipStance;

impl PointVoter {
    /// The earlier name of [`Self::vote`].
    #[doc(hidden)]
    pub fn wish(&self, others: &[PointVote], now: u64) -> Option<PointVote> {
        self.vote(others, now)
    }
}
