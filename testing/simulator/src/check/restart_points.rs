//! Rule 66: every correct machine finds the restart points that the whole log has, and no others.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use byzantine_consensus::{Sequence, Settled, UnixMicros, UnixMillis};
use byzantine_recovery::RestartPlace;

use super::Violation;
use crate::restart_points::RestartRule;

/// The points of a log, found call by call without the production code.
#[derive(Debug, Default)]
pub struct LoggedPoints {
    points: Vec<(u64, Sequence, UnixMillis)>,
    pub idle: usize,
    pub forced: usize,
    /// Whether the log ends with a call after which a point is due.
    pub is_pending: bool,
}

impl LoggedPoints {
    /// `times` has the time of each call.
    pub fn of(log: &[Rc<Settled>], times: &BTreeMap<u64, UnixMicros>, rule: RestartRule) -> Self {
        let (mut logged, mut count) = (Self::default(), 0);
        let mut previous: Option<&Settled> = None;
        for settled in log {
            let calls: Vec<u64> = settled.answers.iter().filter_map(|it| it.call).collect();
            if let Some(last) = previous.filter(|_| calls.is_empty() && count >= rule.every) {
                logged.points.push((last.ordinal, last.sequence, last.time));
                (logged.idle, count) = (logged.idle + 1, 0);
            }
            for call in calls {
                if count == rule.at_most {
                    let before = settled.sequence.previous();
                    logged
                        .points
                        .push((call - 1, before, times[&call].millis()));
                    (logged.forced, count) = (logged.forced + 1, 0);
                }
                count += 1;
            }
            previous = Some(settled);
        }
        logged.is_pending = count >= rule.every;
        logged
    }

    /// `found` are those of a machine that has the whole log.
    pub fn check(&self, found: &BTreeSet<RestartPlace>) -> Result<(), Violation> {
        let found = found.iter().map(|it| (it.ordinal, it.sequence, it.time));
        let found: Vec<_> = found.collect();
        Violation::unless(found == self.points, "restart-points", || {
            format!("a machine found {found:?}, the log has {:?}", self.points)
        })
    }
}
