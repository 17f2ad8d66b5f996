//! How far the replicas have come with an approval, from their reports.

use byzantine_cli_base::output::quoted;
use byzantine_status::{FilesApprovalStatus, Reports, Status};

use super::plan::Plan;
use crate::service::admin::serves;

/// A replica's number, and what it has responded.
type Report<'a> = (usize, Option<&'a Status>);

/// An approval that some replicas have.
pub(super) struct Adoption {
    digest: String,
    approvers: Vec<usize>,
    /// How many of them must become ready.
    needed: usize,
}

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Progress {
    /// Enough replicas are ready. So many others respond, and may still follow.
    Ready {
        missing: usize,
    },
    /// Too few are left that do not refuse.
    Refused,
    Waiting,
}

impl Adoption {
    pub(super) fn new(plan: &Plan, approvers: Vec<usize>, statuses: &Reports) -> Self {
        Self {
            digest: plan.digest.to_string(),
            needed: statuses.size().quorum().clamp(1, approvers.len().max(1)),
            approvers,
        }
    }

    pub(super) fn progress(&self, reports: &[Report<'_>]) -> Progress {
        let all = || self.own(reports).map(|(_, status)| status);
        let ready = all().filter(|it| is_ready(it)).count();
        let refuses = |it: &&Status| self.approval(it).is_some_and(|it| it.refused);
        let refusing = all().filter(refuses).count();
        if ready >= self.needed {
            let missing = all().count().saturating_sub(ready + refusing);
            Progress::Ready { missing }
        } else if self.approvers.len() < self.needed + refusing {
            Progress::Refused
        } else {
            Progress::Waiting
        }
    }

    /// What each replica is doing.
    pub(super) fn lines(&self, reports: &[Report<'_>]) -> Vec<String> {
        let line = |(number, status): (usize, &Status)| {
            if is_ready(status) {
                return Some(format!("replica {number} is ready"));
            }
            let approval = self.approval(status)?;
            let refuses = if approval.refused { " refuses" } else { "" };
            Some(format!(
                "replica {number}{refuses}: {}",
                quoted(&approval.detail)
            ))
        };
        self.own(reports).filter_map(line).collect()
    }

    fn own<'a>(&self, reports: &[Report<'a>]) -> impl Iterator<Item = (usize, &'a Status)> {
        let own = reports.iter().filter(|it| self.approvers.contains(&it.0));
        own.filter_map(|(number, status)| Some((*number, (*status)?)))
    }

    fn approval<'a>(&self, status: &'a Status) -> Option<&'a FilesApprovalStatus> {
        let approval = status.points()?.approval.as_ref();
        approval.filter(|it| it.digest == self.digest)
    }
}

fn is_ready(status: &Status) -> bool {
    serves(status) && status.points().is_none_or(|it| it.remedy.is_none())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// One letter for each replica: `r` ready, `w` working, `x` refusing, `o` refusing other files,
    /// `-` silent. Capitals have no approval.
    fn of(letters: &str) -> (Progress, Vec<String>) {
        let status = |letter: char| {
            let digest = if letter == 'o' { "other" } else { "ours" };
            let approval = json!({"digest": digest, "refused": letter != 'w', "detail": "a\nb"});
            let ready = "rR".contains(letter);
            let directory = json!({"points": {"remedy": "KeptFiles", "approval": approval}});
            (letter != '-').then(|| Status {
                ready,
                directory: (!ready).then(|| serde_json::from_value(directory).unwrap()),
                ..Status::default()
            })
        };
        let statuses: Vec<_> = letters.chars().map(status).collect();
        let approvers = letters.char_indices().filter(|it| !it.1.is_uppercase());
        let approvers: Vec<usize> = approvers.map(|it| it.0).collect();
        let adoption = Adoption {
            digest: "ours".to_owned(),
            needed: approvers.len().min(3),
            approvers,
        };
        let reports: Vec<_> = statuses.iter().map(Option::as_ref).enumerate().collect();
        (adoption.progress(&reports), adoption.lines(&reports))
    }

    #[test]
    fn one_faulty_replica_decides_nothing() {
        for (expected, cases) in [
            (Progress::Ready { missing: 0 }, "rrrr rrr- rrrx r RRrR"),
            (Progress::Ready { missing: 1 }, "rrrw"),
            (Progress::Refused, "xxww xxrr x RRxR"),
            (Progress::Waiting, "wwww rwww xwww oooo rr-- RRwR -"),
        ] {
            for case in cases.split(' ') {
                assert_eq!(of(case).0, expected, "{case}");
            }
        }
    }

    #[test]
    fn a_detail_stays_in_its_line() {
        let expected = [
            "replica 0 is ready",
            "replica 1: a b",
            "replica 2 refuses: a b",
        ];
        assert_eq!(of("rwxo").1, expected);
    }
}
