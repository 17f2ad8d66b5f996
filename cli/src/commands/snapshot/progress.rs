//! Which call a snapshot must have, and how far that is, from the replicas' reports.

use byzantine_cli_base::output::{quoted, summary};
use byzantine_status::{
    DirectoryStatus, ExplainedFile, FileCause, PointStatus, Remedy, Reports, Status,
};

use crate::error::CliError;
use crate::kubernetes::kubectl::failure;
use crate::service::admin::has_no_directory;

/// What `byz snapshot` waits for.
#[derive(Debug)]
pub(super) struct Goal<'a> {
    pub(super) call: u64,
    pub(super) is_crash_safe: bool,
    /// The arguments that name the service.
    service: &'a str,
}

#[derive(Debug)]
pub(super) enum Progress {
    Certified,
    Waiting(String),
    /// It fails if this lasts.
    Differing(CliError),
    Failed(CliError),
}

impl<'a> Goal<'a> {
    pub(super) fn of(statuses: &Reports, service: &'a str) -> Result<Self, CliError> {
        let (reports, witnesses) = (|| statuses.present(), statuses.witnesses());
        if has_no_directory(statuses) {
            return Err(failure(
                "the app's state type is not Directory, so it has no restart points",
                "for the snapshots of other apps, see docs/guides/state-and-snapshots.md#snapshots",
            ));
        }
        let mut calls: Vec<u64> = reports()
            .filter_map(Status::points)
            .map(|it| it.last_call)
            .collect();
        calls.sort_unstable_by(|one, other| other.cmp(one));
        if calls.len() < witnesses {
            return Err(failure(
                "too few replicas report their restart points",
                "wait until `byz status` shows them as members, and upgrade sidecars of an earlier \
                 release",
            ));
        }
        // A faulty replica must not name a call that never comes, nor a slow one an early call.
        let place = if calls.len() > witnesses {
            witnesses
        } else {
            1
        };
        Ok(Self {
            call: calls[place - 1],
            is_crash_safe: reports().filter_map(Status::points).all(|it| it.crash_safe),
            service,
        })
    }

    pub(super) fn progress(&self, statuses: &Reports) -> Progress {
        let reports = statuses.present();
        let all: Vec<&DirectoryStatus> = reports.filter_map(|it| it.directory.as_ref()).collect();
        let having = |ordinal: fn(&DirectoryStatus) -> Option<u64>| {
            let has = |it: &&&DirectoryStatus| ordinal(it) >= Some(self.call);
            all.iter().filter(has).count()
        };
        if self.call == 0 || having(|it| it.certified_ordinal) >= statuses.witnesses() {
            return Progress::Certified;
        }
        if let Some(error) = self.obstacle(statuses) {
            return Progress::Failed(error);
        }
        if having(|it| Some(it.difference.as_ref()?.ordinal)) >= statuses.witnesses() {
            return Progress::Differing(self.differing(&all, statuses));
        }
        let (taken, call) = (having(|it| it.snapshot_ordinal), self.call);
        if let Some((remedy @ Remedy::TrustSnapshot, count)) = statuses.remedy()
            && count.min(taken) >= statuses.witnesses()
        {
            let why = "a snapshot was taken, but too few replicas have it or vouch for it";
            return Progress::Differing(failure(why, remedy.next_step(self.service)));
        }
        Progress::Waiting(format!(
            "{taken} of {} replicas have a snapshot with call {call}; it is not certified yet",
            statuses.asked().len()
        ))
    }

    fn obstacle(&self, statuses: &Reports) -> Option<CliError> {
        let said = |says: &dyn Fn(&PointStatus) -> bool| {
            statuses.is_said(|report| report.points().is_some_and(says))
        };
        let is_final = |(remedy, count): &(Remedy, usize)| match remedy {
            Remedy::KeptFiles | Remedy::NoCopy => *count >= statuses.witnesses(),
            Remedy::TrustSnapshot => *count > statuses.witnesses(),
            _ => false,
        };
        let (why, next) = if let Some((remedy, _)) = statuses.remedy().filter(is_final) {
            let next = remedy.next_step(self.service);
            ("too few apps serve, because their replays differ", next)
        } else if said(&|it| !it.can_request) {
            let next = Remedy::Upgrade.next_step(self.service);
            ("the service's behavior version is below 5", next)
        } else if said(&|it| it.skipped_ordinal >= Some(self.call)) {
            let next = "see `byz status` for the cause. Correct the app, raise --stop-grace, or \
                        declare the app crash-safe if it is; then send a request, and run this again";
            let why = "the restart point was skipped, because the app does not stop cleanly";
            (why, next.to_owned())
        } else {
            return None;
        };
        Some(failure(format!("no snapshot can be taken: {why}"), next))
    }

    fn differing(&self, all: &[&DirectoryStatus], statuses: &Reports) -> CliError {
        let differences = all.iter().filter_map(|it| it.difference.as_ref());
        let differences: Vec<_> = differences.collect();
        let mut files: Vec<String> = differences.iter().flat_map(|it| it.files.clone()).collect();
        files.sort_unstable();
        files.dedup();
        let is_witnessed = |file: &&ExplainedFile| {
            let saying = differences.iter().filter(|it| it.explained.contains(file));
            saying.count() >= statuses.witnesses()
        };
        let explained = differences.iter().flat_map(|it| &it.explained);
        let causes = ExplainedFile::by_cause(explained.filter(is_witnessed));
        let step = match statuses.remedy() {
            Some((remedy @ Remedy::TrustSnapshot, _)) => remedy.next_step(self.service),
            _ if differences.iter().all(|it| it.has_equal_data()) => {
                FileCause::repair(self.service)
            }
            _ => format!(
                "each replica restarts from its own snapshot; `byz status` says how to leave logs \
                 and disposable files out. If the files hold data, `byz recover{} --from-files` \
                 lists the replicas to continue from",
                self.service
            ),
        };
        let why = "the replicas took a snapshot, but it cannot be certified: their files differ";
        let mut why = vec![match quoted(&summary(&files)) {
            files if files.is_empty() => why.to_owned(),
            files => format!("{why} in {files}"),
        }];
        let mut next = vec![step];
        for (cause, files) in causes {
            why.push(cause.problem(&quoted(&files)));
            next.push(cause.advice().to_owned());
        }
        failure(why.join(". Cause: "), next.join(". Remedy: "))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    /// Four members with f = 1, of which those with a report respond.
    fn reports(directories: &[Value]) -> Reports {
        of_state("Directory", directories)
    }

    fn of_state(state: &str, directories: &[Value]) -> Reports {
        let status = |directory: &Value| {
            let mut status = Status {
                members: 4,
                fault_tolerance: 1,
                directory: serde_json::from_value(directory.clone()).unwrap(),
                ..Status::default()
            };
            state.clone_into(&mut status.app.state);
            Some(status)
        };
        Reports::of_addresses(directories.iter().map(status).collect())
    }

    fn at(call: u64) -> Value {
        json!({"points": {"canRequest": true, "lastCall": call}})
    }

    fn outcome(directories: &[Value]) -> String {
        let goal = Goal::of(&reports(&vec![at(9); directories.len()]), " --data d").unwrap();
        match goal.progress(&reports(directories)) {
            Progress::Certified => "certified".to_owned(),
            Progress::Waiting(text) => text,
            Progress::Differing(error) | Progress::Failed(error) => error.to_string(),
        }
    }

    #[test]
    fn equal_snapshots_for_which_too_few_vouch_end_the_wait() {
        let mut muted = at(9);
        muted["points"]["remedy"] = json!(Remedy::TrustSnapshot);
        for (snapshot, expected) in [(8, "not certified yet"), (9, "--from-files")] {
            let mut serving = at(9);
            serving["snapshotOrdinal"] = json!(snapshot);
            let told = outcome(&[muted.clone(), serving.clone(), muted.clone(), serving]);
            assert!(told.contains(expected), "{told}");
        }
    }

    #[test]
    fn no_single_replica_chooses_the_call() {
        for (calls, expected) in [
            (&[9, u64::MAX, 8, 0][..], 9),
            (&[7, 9, 8], 8),
            (&[7, 9], 9),
            (&[7], 7),
        ] {
            let statuses = reports(&calls.iter().copied().map(at).collect::<Vec<_>>());
            assert_eq!(Goal::of(&statuses, "").unwrap().call, expected);
        }
    }

    #[test]
    fn other_apps_and_earlier_sidecars_are_refused() {
        let statuses = reports(&[json!({}), json!({}), at(3)]);
        let error = Goal::of(&statuses, "").unwrap_err().to_string();
        assert!(error.contains("upgrade sidecars"), "{error}");
        let statuses = of_state("Memory", &[json!({}), json!({}), at(3)]);
        let error = Goal::of(&statuses, "").unwrap_err().to_string();
        assert!(error.contains("not Directory"), "{error}");
    }

    #[test]
    fn each_outcome_takes_two_of_four_reports_or_the_only_one() {
        let differs = json!({"ordinal": 10, "peer": 0, "fromCertified": false, "count": 1,
            "files": ["app.log\n(content)"]});
        for (report, expected) in [
            (json!({"certifiedOrdinal": 9}), "certified"),
            (json!({"points": {}}), "`byz status --data d`"),
            (
                json!({"points": {"canRequest": true, "skippedOrdinal": 10}}),
                "was skipped",
            ),
            (
                json!({"points": {"remedy": "KeptFiles"}}),
                "`byz recover --data d --from-files`",
            ),
            (
                json!({"difference": differs}),
                "differ in app.log (content)\n",
            ),
        ] {
            let one = outcome(&[report.clone(), at(9), at(9), at(9)]);
            assert!(one.starts_with("0 of 4 replicas"), "{one}");
            let two = outcome(&[report.clone(), at(9), report.clone(), at(9)]);
            assert!(two.contains(expected) && !two.starts_with('0'), "{two}");
            assert_eq!(outcome(&[report]), two);
        }
    }

    #[test]
    fn earlier_points_decide_nothing() {
        let earlier = json!({"certifiedOrdinal": 8, "snapshotOrdinal": 9,
            "points": {"canRequest": true, "skippedOrdinal": 8}});
        assert!(outcome(&vec![earlier; 4]).starts_with("4 of 4 replicas have a snapshot"));
    }

    #[test]
    fn an_app_without_requests_needs_no_snapshot_in_any_version() {
        let statuses = reports(&vec![json!({"points": {}}); 4]);
        let progress = Goal::of(&statuses, "").unwrap().progress(&statuses);
        assert!(matches!(progress, Progress::Certified), "{progress:?}");
    }
}
