//! Whether a replica's ledger prunes, and when its volume will be full.

use serde::{Deserialize, Serialize};

const DAY: u64 = 86_400;

/// `ledger` in `/status`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct LedgerStatus {
    /// The last sequence whose entry was pruned; 0 if none was.
    pub horizon: u64,
    /// The size of the smallest checkpoint for which it gives consistency proofs.
    pub oldest_provable_size: u64,
    /// Why it prunes no entries; absent if it does.
    pub not_pruning: Option<NotPruning>,
    /// By how much the use of its volume grows; absent until that has been measured.
    pub growth_bytes_per_day: Option<u64>,
    /// When it will reject requests for lack of space; absent if that is not in sight.
    pub full_in_seconds: Option<u64>,
}

/// Why a ledger prunes no entries.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct NotPruning {
    /// In one word.
    pub reason: PruningObstacle,
    /// In plain words.
    pub cause: String,
    /// What to do.
    pub next_step: String,
}

/// What keeps a ledger from pruning, from the most urgent to the least.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum PruningObstacle {
    /// The archive cannot be written.
    ArchiveFailing,
    /// The app has no snapshots, so a replay needs every call.
    NoSnapshots,
    /// The ledger is public.
    PublicLedger,
    /// The history is `Keep`.
    HistoryKept,
    /// Another version of the app may need the calls.
    AwaitingSwitch,
    /// Too few snapshots are verified.
    AwaitingSnapshot,
    /// One that only a later release knows.
    #[serde(other)]
    Other,
}

impl NotPruning {
    /// An obstacle with its explanation.
    pub const fn new(reason: PruningObstacle, cause: String, next_step: String) -> Self {
        Self {
            reason,
            cause,
            next_step,
        }
    }
}

impl LedgerStatus {
    /// The forecast in words, which are coarse enough to change rarely.
    pub fn forecast(&self) -> String {
        let Some(seconds) = self.full_in_seconds else {
            let text = match self.growth_bytes_per_day {
                None => "the growth of the volume has not been measured yet",
                Some(_) => "the volume is not expected to fill up",
            };
            return text.to_owned();
        };
        let when = match seconds.div_ceil(DAY) {
            0 => return "the volume is full".to_owned(),
            1 => "within a day".to_owned(),
            days @ ..=14 => format!("within {days} days"),
            days @ ..=84 => format!("within {} weeks", days.div_ceil(7)),
            days @ ..=720 => format!("within {} months", days.div_ceil(30)),
            _ => "in about two years or later".to_owned(),
        };
        format!("at the measured growth, the volume will be full {when}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_forecast_is_never_earlier_than_the_measurement() {
        for (seconds, words) in [
            (Some(0), "is full"),
            (Some(1), "within a day"),
            (Some(DAY + 1), "within 2 days"),
            (Some(25 * DAY), "within 4 weeks"),
            (Some(100 * DAY), "within 4 months"),
            (Some(u64::MAX), "two years or later"),
            (None, "not been measured yet"),
        ] {
            let status = LedgerStatus {
                full_in_seconds: seconds,
                ..LedgerStatus::default()
            };
            assert!(status.forecast().ends_with(words), "{}", status.forecast());
        }
    }
}
