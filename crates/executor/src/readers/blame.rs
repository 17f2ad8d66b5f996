//! Decides what a replica does when a reader's response is outvoted.
//!
//! The cause is in the reader's memory, in the files, or in an app whose readers never agree. Any
//! client can repeat the last, so each remedy is tried once in a while and no more.

use std::time::Duration;

use byzantine_consensus::Sequence;
use tokio::time::Instant;

/// For how long a remedy counts as tried.
const PERIOD: Duration = Duration::from_hours(1);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Remedy {
    ReplaceReaders,
    RebuildApp,
    /// Neither has helped.
    Warn,
}

#[derive(Debug, Default)]
pub(super) struct Blame {
    /// The last remedy, its time, and the last batch that readers had served by then.
    tried: Option<(Remedy, Instant, Sequence)>,
}

impl Blame {
    /// `None` if the readers that served the `outvoted` batch have been replaced since.
    pub(super) fn judge(
        &mut self,
        outvoted: Sequence,
        served: Sequence,
        now: Instant,
    ) -> Option<Remedy> {
        let remedy = match self.tried.filter(|(_, at, _)| now < *at + PERIOD) {
            None => Remedy::ReplaceReaders,
            Some((_, _, before)) if outvoted <= before => return None,
            Some((Remedy::ReplaceReaders, ..)) => Remedy::RebuildApp,
            Some(_) => return Some(Remedy::Warn),
        };
        self.tried = Some((remedy, now, served));
        Some(remedy)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_remedy_is_tried_once_in_a_period() {
        let (mut blame, began) = (Blame::default(), Instant::now());
        for (outvoted, served, periods, remedy) in [
            (1, 2, 0, Some(Remedy::ReplaceReaders)),
            (2, 3, 0, None),
            (3, 3, 0, Some(Remedy::RebuildApp)),
            (4, 4, 0, Some(Remedy::Warn)),
            (5, 5, 0, Some(Remedy::Warn)),
            (6, 6, 1, Some(Remedy::ReplaceReaders)),
            (7, 7, 2, Some(Remedy::ReplaceReaders)),
        ] {
            let now = began + PERIOD * periods;
            let judged = blame.judge(Sequence(outvoted), Sequence(served), now);
            assert_eq!(judged, remedy, "{outvoted}");
        }
    }
}
