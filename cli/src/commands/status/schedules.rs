//! The ticks of each schedule, as the replicas report them, and the schedules whose jobs fail.

use byzantine_cli_base::output::instant::rfc3339;
use byzantine_status::{Reports, ScheduleStatus};

use super::findings::{Finding, merged};

pub(super) fn findings(answers: &Reports) -> Vec<Finding> {
    let failing = answers.named(|report| {
        let jobs = report.schedules.iter();
        jobs.filter_map(|job| Some((&job.name, &job.method, &job.path, job.failure()?)))
    });
    let failing = failing.into_iter().map(|(name, method, path, status)| {
        let advice = match status {
            404 | 405 => format!("make the app handle {method} {path}, or correct the schedule"),
            _ => format!("see in the app's log why {method} {path} fails"),
        };
        let text = format!("{name} fails: its last tick got {status}, and is not repeated");
        Finding::new(text).advising(format!("for the schedule {name}"), advice)
    });
    let ticks = merged(answers.present().flat_map(|answer| {
        let jobs = answer.schedules.iter();
        jobs.map(|it| (answer.replica, text(it)))
    }));
    failing.chain(ticks).collect()
}

fn text(it: &ScheduleStatus) -> String {
    let time = |at: Option<u64>| at.map_or_else(|| "unknown".to_owned(), rfc3339);
    let (last, next) = (time(it.last_tick_ms), time(it.next_tick_ms));
    let (job, missed) = (format!("{} {}", it.method, it.path), it.missed_ticks);
    let failed = match it.failed_ticks {
        0 => String::new(),
        count => format!(", {count} failed"),
    };
    let (name, cron) = (&it.name, &it.cron);
    format!("{name}: {job} at \"{cron}\"; last {last}, next {next}, {missed} missed{failed}")
}
