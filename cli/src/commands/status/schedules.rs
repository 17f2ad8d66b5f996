//! The last, next and missed ticks of each schedule, as the replicas report them.

use byzantine_cli_base::output::instant::rfc3339;
use byzantine_status::{ScheduleStatus, Status};

use super::findings::{Finding, merged};

pub(super) fn findings(answers: &[Option<Status>]) -> Vec<Finding> {
    merged(answers.iter().flatten().flat_map(|answer| {
        let jobs = answer.schedules.iter();
        jobs.map(|it| (answer.replica, text(it)))
    }))
}

fn text(it: &ScheduleStatus) -> String {
    let time = |at: Option<u64>| at.map_or_else(|| "unknown".to_owned(), rfc3339);
    let (last, next) = (time(it.last_tick_ms), time(it.next_tick_ms));
    let (job, missed) = (format!("{} {}", it.method, it.path), it.missed_ticks);
    let (name, cron) = (&it.name, &it.cron);
    format!("{name}: {job} at \"{cron}\"; last {last}, next {next}, {missed} missed")
}
