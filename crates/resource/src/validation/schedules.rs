//! The rules of schedules that their fields' formats cannot express.

use byzantine_proof::ScheduleError;

use super::Findings;
use crate::application::State;
use crate::schedule::Schedule;

pub(super) fn check(findings: &mut Findings, all: &[Schedule], state: &State) {
    for (i, schedule) in all.iter().enumerate() {
        let at = |field: &str| format!("spec.schedules[{i}].{field}");
        if all[..i].iter().any(|it| it.name == schedule.name) {
            let why = "another schedule has this name";
            findings.add(at("name"), &schedule.name, why, "rename one of them");
        }
        let own = [&state.snapshot_path, &state.applied_path];
        match schedule.checked() {
            Ok(job) if own.into_iter().flatten().any(|it| job.reserves(it)) => {
                let why = "it covers a path with which the sidecar manages the app's state";
                findings.add(at("path"), &schedule.path, why, "choose another path");
            }
            Err(ScheduleError::Cron { reason, .. }) => {
                let next = "write minute, hour, day of the month, month and day of the week, such \
                            as `0 3 * * MON-FRI`";
                findings.add(at("cron"), &schedule.cron, reason, next);
            }
            Err(ScheduleError::Path { reason, .. }) => {
                let next = "write a path such as `/jobs/invoices`";
                findings.add(at("path"), &schedule.path, reason, next);
            }
            // The formats of the other fields are at least as strict.
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::{Application, ByzantineService, DurationText, Schedule};

    fn refused(edit: fn(&mut Schedule)) -> Vec<String> {
        let mut service = ByzantineService::new("a".to_owned(), Application::new("a"));
        let mut all = ["a", "b"].map(|name| Schedule::new(name, "0 3 * * *", "/jobs/a"));
        edit(&mut all[1]);
        service.spec.schedules = all.into();
        service.problems().into_iter().map(|it| it.path).collect()
    }

    #[test]
    fn each_mistake_is_reported_at_its_field() {
        assert_eq!(refused(|_| {}), [""; 0]);
        let at = |field: &str| [format!("spec.schedules[1].{field}")];
        assert_eq!(refused(|it| it.name = "a".into()), at("name"));
        assert_eq!(refused(|it| it.name = "B".into()), at("name"));
        assert_eq!(refused(|it| it.cron = "0 0 30 2 *".into()), at("cron"));
        assert_eq!(refused(|it| it.method = "GET".into()), at("method"));
        assert_eq!(refused(|it| it.path = "/".into()), at("path"));
        let deadline = refused(|it| it.deadline = DurationText::new("25h"));
        assert_eq!(deadline, at("deadline"));
    }
}
