//! The evidence that replicas report. Where the membership is at hand, each file is verified.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use byzantine_evidence::{Evidence, Trust};
use byzantine_proof::MAX_MEMBERS;
use byzantine_status::{EvidenceStatus, Reports};
use serde::Serialize;

use super::findings::{Finding, named};

/// Evidence against a current member, as one or more replicas report it.
#[derive(Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Conviction {
    replica: u8,
    finding: String,
    name: String,
    /// Whether this command has verified the file.
    verified: bool,
    reported_by: BTreeSet<usize>,
}

/// The convictions in the replicas' reports; `directory` is that of `byz run`, if there is one.
pub(super) fn of(statuses: &Reports, directory: Option<&Path>) -> Vec<Conviction> {
    let any = statuses.present().any(|it| !it.evidence.is_empty());
    let trust = directory
        .filter(|_| any)
        .and_then(|it| trust(it, statuses.asked().len()));
    gather(statuses, trust.as_ref())
}

#[cfg(target_os = "linux")]
fn trust(directory: &Path, replicas: usize) -> Option<Trust> {
    let first = crate::service::membership::read(directory).ok()?;
    let chain = crate::local::configurations::longest(directory, replicas, &first, &mut Vec::new());
    Some(Trust::new(chain.current().membership().clone()))
}

/// Only the sidecar's code reads its files.
#[cfg(not(target_os = "linux"))]
fn trust(_: &Path, _: usize) -> Option<Trust> {
    None
}

fn gather(statuses: &Reports, trust: Option<&Trust>) -> Vec<Conviction> {
    let mut found = BTreeMap::new();
    for (index, status) in statuses.asked() {
        let files = status.iter().flat_map(|it| &it.evidence);
        for file in files.filter(|it| it.member).take(MAX_MEMBERS) {
            let proven = trust.and_then(|trust| proven(file, trust));
            let verified = proven.is_some();
            let finding = proven.unwrap_or_else(|| file.finding.clone());
            let key = (!verified, file.replica, finding.clone(), file.name.clone());
            let conviction = found.entry(key).or_insert_with(|| Conviction {
                replica: file.replica,
                finding,
                name: file.name.clone(),
                verified,
                reported_by: BTreeSet::new(),
            });
            conviction.reported_by.insert(index);
        }
    }
    found.into_values().collect()
}

/// What the file proves, if that is about the replica that the report names.
fn proven(file: &EvidenceStatus, trust: &Trust) -> Option<String> {
    let evidence = Evidence::parse(file.lines.join("\n").as_bytes()).ok()?;
    let verdict = evidence.verify(trust).ok()?;
    let mut culprits = verdict.culprits.iter();
    let names = culprits.any(|it| it.replica.0 == file.replica);
    names.then(|| verdict.to_string())
}

pub(super) fn findings(convictions: &[Conviction]) -> Vec<Finding> {
    let finding = |it: &Conviction| {
        let advice = "save the evidence file, check it with `byz evidence`, and replace the replica \
                      that it convicts";
        Finding::new(line(it)).advising("", advice)
    };
    convictions.iter().map(finding).collect()
}

fn line(conviction: &Conviction) -> String {
    let Conviction { finding, name, .. } = conviction;
    let holders = named(&conviction.reported_by);
    let standing = if conviction.verified {
        "convicted"
    } else {
        "reported, not verified"
    };
    format!("{standing}: {finding}\n    at {holders}: /.well-known/byzantine/evidence/{name}")
}

#[cfg(test)]
mod tests {
    use byzantine_proof::Membership;
    use byzantine_status::Status;
    use serde_json::json;

    use super::*;

    const MEMBERSHIP: &str = include_str!("../../../../crates/evidence/vectors/membership");
    const AGAINST_0: &str =
        include_str!("../../../../crates/evidence/vectors/two-batches.evidence");

    fn accusing(replica: u8) -> Status {
        let file = json!({
            "name": "a", "replica": replica, "member": true, "finding": "it lies",
            "lines": AGAINST_0.lines().collect::<Vec<_>>(),
        });
        Status {
            evidence: vec![serde_json::from_value(file).unwrap()],
            ..Status::default()
        }
    }

    #[test]
    fn only_what_a_file_proves_is_shown_as_a_conviction() {
        let trust = Trust::new(Membership::parse(MEMBERSHIP).unwrap());
        let statuses = [Some(1), Some(0), None, Some(0)].map(|it| it.map(accusing));
        let numbered =
            |(replica, status): (u8, Option<Status>)| Some(Status { replica, ..status? });
        let statuses = Reports::of_addresses((0..).zip(statuses).map(numbered).collect());
        let lines: Vec<_> = gather(&statuses, Some(&trust)).iter().map(line).collect();
        assert_eq!(
            lines,
            [
                "convicted: replica 0 signed two batches for view 0, sequence 7\n    at replicas \
                 1, 3: /.well-known/byzantine/evidence/a",
                "reported, not verified: it lies\n    at replica 0: \
                 /.well-known/byzantine/evidence/a"
            ]
        );
        assert!(gather(&statuses, None).iter().all(|it| !it.verified));
    }
}
