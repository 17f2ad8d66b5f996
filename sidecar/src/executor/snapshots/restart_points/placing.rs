//! Shows the schedule of restart points the committed order: batches as they execute, and the history
//! where those do not suffice.

use std::sync::Arc;
use std::time::Duration;

use byzantine_consensus::{Execution, Sequence};
use byzantine_recovery::{RestartPlace, RestartSchedule};
use tokio::sync::watch;

use crate::config::StateDirectory;
use crate::error::LedgerError;
use crate::runtime::tasks::beside;
use crate::storage::ledger::{History, call_range};
use crate::submission::restart_points::DuePoint;

/// Sequences read from the history at a time. More than a window, so that one read reaches the
/// last batch from the end of the ledger.
const READ_AT_ONCE: usize = 256;

/// Knows where the running app's next restart point lies, as far as the order tells.
pub(crate) struct Placing {
    schedule: RestartSchedule,
    history: Arc<dyn History>,
    quiet_time: Duration,
    due: watch::Sender<Option<DuePoint>>,
}

impl Placing {
    /// Tells `due` when the primary should propose an empty batch.
    pub(crate) fn new(
        config: &StateDirectory,
        history: Arc<dyn History>,
        due: watch::Sender<Option<DuePoint>>,
    ) -> Self {
        Self {
            schedule: RestartSchedule::new(config.restart_every, config.restart_at_most, 0),
            history,
            quiet_time: config.quiet_time,
            due,
        }
    }

    pub(super) const fn schedule(&self) -> &RestartSchedule {
        &self.schedule
    }

    /// Counts towards the next point from this call.
    pub(super) fn count_from(&mut self, origin: u64) {
        self.schedule.count_from(origin);
        let due = DuePoint {
            call: self.schedule.due(),
            quiet_time: self.quiet_time,
        };
        self.due
            .send_replace((!self.schedule.is_exact()).then_some(due));
    }

    /// Puts the first point after this call.
    pub(super) fn begin_after(&mut self, call: u64) {
        if self.schedule.begin_after(call) {
            self.count_from(self.schedule.origin());
        }
    }

    pub(super) fn observe(&mut self, execution: &Execution) {
        if let Some((sequence, time, calls)) = call_range(execution) {
            self.schedule.observe(sequence, time, &calls);
        }
    }

    /// Whether an idle app with so many calls may have reached its next point.
    pub(super) fn may_have_reached(&self, applied: u64) -> bool {
        let (schedule, certified) = (&self.schedule, self.history.last_certified());
        let is_known = schedule.needed_sequence().is_none_or(|it| it <= certified);
        !schedule.is_exact() && schedule.last_call() <= applied && is_known
    }

    /// Rule 66: the next point, if the history has reached it.
    pub(super) async fn find(&mut self) -> Result<Option<RestartPlace>, LedgerError> {
        if self.schedule.point().is_none() {
            let (history, schedule) = (Arc::clone(&self.history), self.schedule);
            self.schedule = beside(move || read_on(&*history, schedule)).await?;
        }
        Ok(self.schedule.point())
    }

    /// Whether a call after this one has been ordered. An unreadable history has none.
    pub(super) async fn has_call_after(&self, call: u64) -> bool {
        let history = Arc::clone(&self.history);
        let later = move || history.call_ranges(history.batch_of_call(call + 1)?, READ_AT_ONCE);
        let later = beside(later).await.unwrap_or_default();
        later.iter().any(|(.., calls)| calls.contains(&(call + 1)))
    }
}

fn read_on(
    history: &dyn History,
    mut schedule: RestartSchedule,
) -> Result<RestartSchedule, LedgerError> {
    let mut next: Sequence = match schedule.needed_sequence() {
        Some(sequence) => sequence,
        None => history.batch_of_call(schedule.first_needed_call())?,
    };
    while schedule.point().is_none() {
        let ranges = history.call_ranges(next, READ_AT_ONCE)?;
        for (sequence, time, calls) in &ranges {
            schedule.observe(*sequence, *time, calls);
            next = sequence.next();
        }
        if ranges.len() < READ_AT_ONCE {
            break;
        }
    }
    Ok(schedule)
}
