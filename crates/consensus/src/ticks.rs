//! Which ticks this replica submits, and which have run or were missed. In memory only.

use std::collections::BTreeMap;
use std::iter::successors;
use std::time::Duration;

use byzantine_proof::{Schedule, TICK_DELAY_MS, Tick};

use crate::limits::{MISSED_TICKS, TICK_RETRY};
use crate::{Context, Request, UnixMillis};

/// What a replica knows of one schedule.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ScheduleStanding {
    /// The schedule.
    pub schedule: Schedule,
    /// The time of the last tick that this replica knows to have been called.
    pub last: Option<UnixMillis>,
    /// The time of the next tick.
    pub next: Option<UnixMillis>,
    /// The ticks that the log has passed without a call, since this replica began its configuration
    /// or started.
    pub missed: u64,
}

/// By the names of the configuration's schedules.
#[derive(Debug, Default)]
pub(crate) struct Ticks(BTreeMap<String, Job>);

#[derive(Debug, Default, Clone, Copy)]
struct Job {
    last: Option<u64>,
    /// When a tick may be submitted again.
    retry: Duration,
    /// Every tick up to this time has run, is counted as missed, or came before the counting began.
    counted: Option<u64>,
    missed: u64,
}

impl Ticks {
    /// Rule 79: the ticks to submit now, unless the log remembers them.
    pub(crate) fn due(&mut self, cx: &Context, agreed: UnixMillis) -> Vec<(Tick, Request)> {
        let mut due = Vec::new();
        for schedule in cx.members.schedules.iter() {
            let job = self.job(schedule);
            if let Some(tick) = schedule.due(cx.time.unix.max(agreed).0)
                && job.last != Some(tick.at_ms())
                && job.retry <= cx.now()
            {
                job.retry = cx.now() + TICK_RETRY;
                let request = Request::of_tick(schedule, &tick);
                due.push((tick, request));
            }
        }
        due
    }

    /// Notes that the log has a call for a tick.
    pub(crate) fn ran(&mut self, cx: &Context, tick: &Tick) {
        if let Some(schedule) = cx.members.schedules.get(tick.name()) {
            let (job, at) = (self.job(schedule), tick.at_ms());
            job.count_missed(schedule, at.saturating_sub(1));
            (job.last, job.counted) = (Some(at), job.counted.map(|it| it.max(at)));
        }
    }

    /// Counts the ticks that can no longer run. Only the agreed time proves that: by its own clock,
    /// a replica that lags would count ticks that the others have run.
    pub(crate) fn review(&mut self, cx: &Context, agreed: UnixMillis) {
        // Until then the agreed time may be long before the schedules existed.
        if cx.members.schedules.is_empty() || agreed <= cx.members.start_time() {
            return;
        }
        let passed = agreed.0.saturating_sub(TICK_DELAY_MS);
        for schedule in cx.members.schedules.iter() {
            let (job, open) = (self.job(schedule), schedule.due(agreed.0));
            job.counted.get_or_insert(passed);
            job.count_missed(
                schedule,
                open.map_or(passed, |it| it.at_ms().saturating_sub(1)),
            );
        }
    }

    pub(crate) fn standings(&self, cx: &Context, agreed: UnixMillis) -> Vec<ScheduleStanding> {
        let standing = |schedule: &Schedule| {
            let job = self.0.get(schedule.name()).copied().unwrap_or_default();
            let next = schedule.cron().next(cx.time.unix.max(agreed).0);
            ScheduleStanding {
                schedule: schedule.clone(),
                last: job.last.map(UnixMillis),
                next: next.map(UnixMillis),
                missed: job.missed,
            }
        };
        cx.members.schedules.iter().map(standing).collect()
    }

    fn job(&mut self, schedule: &Schedule) -> &mut Job {
        self.0.entry(schedule.name().to_owned()).or_default()
    }
}

impl Job {
    fn count_missed(&mut self, schedule: &Schedule, until: u64) {
        if let Some(counted) = self.counted.filter(|it| *it < until) {
            let times = successors(Some(counted), |it| schedule.cron().next(*it)).skip(1);
            let missed = times.take_while(|it| *it <= until).take(MISSED_TICKS);
            self.missed += missed.count() as u64;
            self.counted = Some(until);
        }
    }
}
