//! The replicas to choose from while apps serve with different files, and what a choice means.

use byzantine_cli_base::output;
use byzantine_cli_base::output::{quoted, summary};
use byzantine_status::{PeerSnapshot, Remedy, Reports, Status};

use super::plan::{failed_outlook, halted_files, named, short};
use crate::error::CliError;
use crate::kubernetes::kubectl::failure;
use crate::service::admin::{has_no_directory, serves};

/// The reports of a running service.
pub(super) struct Choices<'a> {
    statuses: &'a Reports,
    /// The arguments that name the service.
    service: &'a str,
}

/// What the administrator is told before anything is stopped.
#[derive(Debug)]
pub(super) struct Preview {
    pub(super) text: String,
    /// Whether too few replicas have had the same files to rule out a loss.
    pub(super) is_trusted: bool,
    /// Whether the files are known to lack an acknowledged write.
    pub(super) loses: bool,
}

impl<'a> Choices<'a> {
    pub(super) const fn new(statuses: &'a Reports, service: &'a str) -> Self {
        Self { statuses, service }
    }

    /// Whether a replica can be chosen only in a pause. Without one, all apps have halted already.
    pub(super) fn needs_pause(&self) -> Result<bool, CliError> {
        if has_no_directory(self.statuses) {
            return Err(failure(
                "the app's state type is not Directory, so it has no files to choose",
                format!(
                    "`byz status{}` says how a replica that differs is rebuilt",
                    self.service
                ),
            ));
        }
        Ok(self.reports().any(serves))
    }

    /// Whether only the administrator's choice makes the files equal.
    pub(super) fn are_open(&self) -> bool {
        let has_plan = |it| {
            matches!(
                it,
                Remedy::KeptFiles | Remedy::TrustSnapshot | Remedy::NoCopy
            )
        };
        let has_plan = self.statuses.remedy().is_some_and(|it| has_plan(it.0));
        !has_plan && self.statuses.size().members() > 1 && self.differ()
    }

    /// Lists the choices, and returns the error that asks for one.
    pub(super) fn ask_for_one(&self) -> CliError {
        output::print(self.list());
        if let Err(error) = self.check_quorum() {
            return error;
        }
        failure(
            "the replicas have stored different data, and none is chosen",
            format!(
                "run `byz recover{} --from-files --replica I` with the replica to continue from; it \
                 shows its plan first{}",
                self.service,
                self.better_choice()
                    .map_or_default(|advice| format!(". {advice}"))
            ),
        )
    }

    pub(super) fn preview(&self, chosen: u8) -> Result<Preview, CliError> {
        self.check_service()?;
        let status = self.check_replica(chosen)?;
        let serving = self.reports().filter(|it| serves(it)).map(|it| it.replica);
        let mut lines = vec![
            self.list(),
            format!(
                "The service pauses: the app is stopped in order after the same request on {}. \
                 Requests wait or fail until it serves again. If this command fails or is \
                 interrupted, each app resumes from its own files.",
                named(&serving.collect::<Vec<_>>())
            ),
            format!(
                "All replicas then continue from the files of replica {chosen}. Its app may have \
                 stored other values than those that clients were shown."
            ),
            "Files that are not chosen stay in displaced/not-chosen, in each replica's directory \
             or on its app's volume, until you delete them."
                .to_owned(),
        ];
        if status.points().is_some_and(|it| !it.crash_safe) {
            lines.push(
                "The app is not declared crash-safe: if it fails to stop, every replica replays the \
                 requests since its last snapshot."
                    .to_owned(),
            );
        }
        let holders = newest(status).map_or(Vec::new(), |it| self.holders(it));
        let equal = self
            .reports()
            .filter(|it| holders.contains(&it.replica) && !has_missed(it));
        let equal = equal.count();
        let is_trusted = serves(status) && equal <= self.statuses.size().faults();
        lines.extend(is_trusted.then(|| {
            format!(
                "Too few replicas vouch for these files, so this trusts replica {chosen}: if that is \
                 faulty, the service continues from a wrong state."
            )
        }));
        let failed = failed_writes(status);
        if let Some(first) = failed.first() {
            lines.push(failed_outlook(*first, Some(failed.len() as u64)));
            lines.extend(self.better_choice().map(|advice| advice + "."));
        }
        Ok(Preview {
            text: lines.join("\n"),
            is_trusted,
            loses: !failed.is_empty(),
        })
    }

    /// Names the serving replicas that have failed no acknowledged write, if others have.
    fn better_choice(&self) -> Option<String> {
        let serving = self.reports().filter(|status| serves(status));
        let (whole, lacking): (Vec<_>, Vec<_>) =
            serving.partition(|status| failed_writes(status).is_empty());
        let whole: Vec<u8> = whole.iter().map(|status| status.replica).collect();
        (!whole.is_empty() && !lacking.is_empty()).then(|| {
            format!(
                "Prefer {}, where no write is known to be missing",
                named(&whole)
            )
        })
    }

    fn check_service(&self) -> Result<(), CliError> {
        let service = self.service;
        if self.statuses.size().members() == 1 {
            return Err(failure(
                "the service has a single provider, so there are no other files to replace",
                format!("see `byz status{service}`"),
            ));
        }
        self.check_quorum()?;
        let cannot_request = |report: &Status| report.points().is_some_and(|own| !own.can_request);
        if self.statuses.is_said(cannot_request) {
            let next = Remedy::Upgrade.next_step(service);
            return Err(failure("the service's behavior version is below 5", next));
        }
        let is_stuck = |(it, count)| match it {
            Remedy::KeptFiles => count >= self.statuses.witnesses(),
            _ => it == Remedy::TrustSnapshot,
        };
        if self.differ() || self.statuses.remedy().is_some_and(is_stuck) {
            return Ok(());
        }
        Err(failure(
            "the replicas' files are not known to differ, or a quorum has the same",
            format!(
                "run `byz snapshot{service}` to compare them now; `byz status{service}` says how a \
                 single replica is repaired"
            ),
        ))
    }

    fn check_quorum(&self) -> Result<(), CliError> {
        let count = self.reports().filter_map(Status::points).count();
        let quorum = self.statuses.size().quorum();
        if count >= quorum {
            return Ok(());
        }
        Err(failure(
            format!("choosing a replica's files takes {quorum} replicas, and this reaches {count}"),
            "start the missing ones, and name the service with --data DIR or NAME",
        ))
    }

    fn check_replica(&self, chosen: u8) -> Result<&'a Status, CliError> {
        let refused = |why: &str, next: &str| {
            let next = format!("{next}; without --replica, the command lists them");
            Err(failure(format!("replica {chosen} {why}"), next))
        };
        let Some(status) = self.reports().find(|it| it.replica == chosen) else {
            return refused("does not respond", "start it, or choose another replica");
        };
        match halted_files(status) {
            Some(files) if files.lacks.is_some() => refused(
                "has halted, and its files lack an acknowledged write",
                "choose a replica that serves",
            ),
            None if !serves(status) => refused(
                "does not serve, and names no files",
                "wait until it is ready, or choose another replica",
            ),
            _ => Ok(status),
        }
    }

    /// Whether the latest comparison has found no files that a quorum has. One replica cannot cause
    /// that beside a quorum of others.
    fn differ(&self) -> bool {
        let all: Vec<&PeerSnapshot> = self.reports().filter_map(newest).collect();
        let quorum = self.statuses.size().quorum();
        let has_rival = |one: &&PeerSnapshot| {
            let is_rival =
                |it: &&PeerSnapshot| it.ordinal == one.ordinal && it.digest != one.digest;
            all.iter().any(is_rival) && !is_certified(self.statuses, one.ordinal)
        };
        all.iter().any(has_rival) && all.iter().all(|it| self.holders(it).len() < quorum)
    }

    fn list(&self) -> String {
        let differences = self
            .reports()
            .filter_map(|it| it.directory.as_ref()?.difference.as_ref());
        let mut files: Vec<&String> = differences.flat_map(|it| &it.files).collect();
        files.sort_unstable();
        files.dedup();
        let mut lines = vec![match quoted(&summary(&files)) {
            files if files.is_empty() => "the replicas' files:".to_owned(),
            files => format!("the replicas' files differ in {files}:"),
        }];
        let members = (0..=u8::MAX).take(self.statuses.size().members());
        lines.extend(members.map(|replica| {
            let status = self.reports().find(|it| it.replica == replica);
            let known =
                status.map_or_else(|| "does not respond".to_owned(), |it| self.described(it));
            format!("  replica {replica}: {known}")
        }));
        lines.join("\n")
    }

    fn described(&self, status: &Status) -> String {
        let mut parts = vec![match halted_files(status).map(|it| it.lacks) {
            Some(Some(call)) => format!("has halted, and lacks the acknowledged write {call}"),
            Some(None) => "has halted, with every acknowledged write".to_owned(),
            None if serves(status) => "serves".to_owned(),
            None => "does not serve".to_owned(),
        }];
        if let Some(own) = newest(status) {
            let (name, call) = (quoted(&short(&own.digest)), own.ordinal);
            let mut others = self.holders(own);
            others.retain(|it| *it != status.replica);
            let others = if others.is_empty() {
                "unlike all others".to_owned()
            } else {
                format!("the same as on {}", named(&others))
            };
            parts.push(format!("snapshot {name} after call {call}, {others}"));
        }
        let has_missed = serves(status) && has_missed(status);
        parts.extend(has_missed.then(|| "has not given every certified response".to_owned()));
        let failed = failed_writes(status).first().filter(|_| serves(status));
        parts.extend(failed.map(|call| format!("lacks the acknowledged write {call}")));
        parts.join("; ")
    }

    fn holders(&self, snapshot: &PeerSnapshot) -> Vec<u8> {
        let has_it = |it: &&Status| newest(it).is_some_and(|it| it.digest == snapshot.digest);
        self.reports().filter(has_it).map(|it| it.replica).collect()
    }

    fn reports(&self) -> impl Iterator<Item = &'a Status> + use<'a> {
        self.statuses.present()
    }
}

/// Whether f+1 replicas have a certified snapshot with this call.
pub(super) fn is_certified(statuses: &Reports, call: u64) -> bool {
    statuses.reached(|report| report.directory.as_ref()?.certified_ordinal) >= Some(call)
}

fn has_missed(status: &Status) -> bool {
    status.points().is_some_and(|it| it.vouches == Some(false))
}

fn failed_writes(status: &Status) -> &[u64] {
    status.points().map_or(&[], |points| &points.failed_writes)
}

fn newest(status: &Status) -> Option<&PeerSnapshot> {
    status.points()?.newest.as_ref()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// A replica serves with the snapshot of its letter, is silent (`-`), or has halted without a
    /// write (`!`).
    fn statuses(letters: &str) -> Reports {
        Reports::of_addresses(answers(letters))
    }

    fn answers(letters: &str) -> Vec<Option<Status>> {
        let status = |(replica, letter): (u8, char)| {
            let points = if letter == '!' {
                json!({"canRequest": true, "remedy": "Repair",
                    "copies": [{"replica": replica, "lacks": 6}]})
            } else {
                json!({"canRequest": true, "crashSafe": true,
                    "newest": {"digest": letter.to_string(), "ordinal": 8}})
            };
            let difference = json!({"ordinal": 8, "peer": 0, "fromCertified": false, "count": 1,
                "files": ["app/db\n(content)"]});
            let directory = json!({"points": points, "difference": difference});
            (letter != '-').then(|| Status {
                replica,
                members: letters.len(),
                fault_tolerance: letters.len() / 4,
                quorum: letters.len() - letters.len() / 4,
                ready: letter != '!',
                directory: serde_json::from_value(directory).unwrap(),
                behavior: byzantine_behavior::LATEST,
                ..Status::default()
            })
        };
        (0..).zip(letters.chars()).map(status).collect()
    }

    #[test]
    fn each_replica_is_listed_with_what_is_known() {
        let expected = "the replicas' files differ in app/db (content):\n  \
            replica 0: serves; snapshot a after call 8, the same as on replica 2\n  \
            replica 1: serves; snapshot b after call 8, unlike all others\n  \
            replica 2: serves; snapshot a after call 8, the same as on replica 0\n  \
            replica 3: has halted, and lacks the acknowledged write 6";
        assert_eq!(Choices::new(&statuses("aba!"), "").list(), expected);
    }

    #[test]
    fn a_replica_that_has_failed_a_write_is_chosen_only_at_a_named_loss() {
        let mut answers = answers("abcd");
        for status in answers.iter_mut().flatten().take(3) {
            let points = status.directory.as_mut().unwrap().points.as_mut().unwrap();
            points.failed_writes = vec![3 + u64::from(status.replica)];
        }
        let statuses = Reports::of_addresses(answers);
        let choices = Choices::new(&statuses, "");
        let [lacking, whole] = [0, 3].map(|replica| choices.preview(replica).unwrap());
        assert!(lacking.loses && !whole.loses && !whole.text.contains("ARE LOST"));
        for words in ["failed call 3", "ARE LOST (1 in all)", "Prefer replica 3,"] {
            assert!(lacking.text.contains(words), "{}", lacking.text);
        }
    }

    #[test]
    fn a_choice_is_refused_with_its_reason() {
        for (letters, expected) in [
            ("a", "single provider"),
            ("aaaa", "not known to differ"),
            ("baaa", "a quorum has the same"),
            ("ab--", "takes 3 replicas, and this reaches 2"),
            ("-abc", "replica 0 does not respond"),
            ("!abc", "lack an acknowledged write"),
        ] {
            let error = Choices::new(&statuses(letters), "").preview(0).unwrap_err();
            assert!(error.to_string().contains(expected), "{letters}: {error}");
        }
        let mut memory = answers("abcd");
        for status in memory.iter_mut().flatten() {
            "Memory".clone_into(&mut status.app.state);
        }
        let error = Choices::new(&Reports::of_addresses(memory), "")
            .needs_pause()
            .unwrap_err();
        assert!(error.to_string().contains("not Directory"), "{error}");
    }

    #[test]
    fn a_replica_is_trusted_unless_enough_others_have_its_files() {
        for (letters, is_trusted) in [
            ("abcd", true),
            ("abb!", true),
            ("aabb", false),
            ("aab-", false),
        ] {
            let statuses = statuses(letters);
            let choices = Choices::new(&statuses, "");
            assert!(choices.are_open(), "{letters}");
            assert_eq!(
                choices.preview(0).unwrap().is_trusted,
                is_trusted,
                "{letters}"
            );
        }
    }
}
