//! What an administrator can do once the replicas' responses have differed.

use std::collections::BTreeSet;

use byzantine_behavior::Feature;
use byzantine_cli_base::output;
use byzantine_status::{Cause, DirectoryDifference, Reports, Status};

use super::differences::Agreed;
use super::findings::{Finding, named};

/// The most files that are named.
const NAMED_FILES: usize = 8;

/// `service` has the arguments with which an advised command finds the same service.
pub(super) fn findings(statuses: &Reports, agreed: &Agreed, service: &str) -> Vec<Finding> {
    if !statuses.is_said(|it| Feature::QuorumResponses.is_in(it.behavior)) {
        return Vec::new();
    }
    let has_split = agreed.has_pages() && statuses.is_said(|it| unresolved(it).is_some());
    let choice = has_split.then(|| choice(statuses, service));
    let found = choice.or_else(|| snapshot(statuses, service));
    found.into_iter().collect()
}

/// How a replica's files differ, while no snapshot has a quorum.
fn unresolved(status: &Status) -> Option<&DirectoryDifference> {
    let difference = status.directory.as_ref()?.difference.as_ref();
    difference.filter(|it| !it.from_certified)
}

fn choice(statuses: &Reports, service: &str) -> Finding {
    let reports = statuses.present().filter_map(unresolved);
    let files = reports.flat_map(|it| it.files.iter().take(NAMED_FILES));
    let files: BTreeSet<String> = files.map(|it| output::quoted(it)).collect();
    let files: Vec<String> = files.into_iter().take(NAMED_FILES).collect();
    let gap = if files.is_empty() { "" } else { ": " };
    let text = format!(
        "the stored data differs, and no quorum has the same files{gap}{}",
        files.join(", ")
    );
    let step = format!(
        "unless the files below are only logs, choose the replica N whose data to keep, and run\n  \
         `byz recover{service} --from-files --replica N`"
    );
    Finding::new(text).advising("", step)
}

/// An app that is not crash-safe gets no restart point for its repair unless somebody asks.
fn snapshot(statuses: &Reports, service: &str) -> Option<Finding> {
    let waiting = statuses.present().filter(|it| {
        it.causes().contains(&Cause::Opposed) && it.points().is_some_and(|it| !it.crash_safe)
    });
    let waiting: BTreeSet<u8> = waiting.map(|it| it.replica).collect();
    let who = named(&waiting);
    let text = format!("{who}: the app is not crash-safe, so it waits for the next restart point");
    // If the stops fail, the apps are rebuilt by a replay, which may differ too.
    let mut directories = statuses.present().flat_map(|it| &it.directory);
    let condition = if directories.any(|it| it.snapshot_ordinal.is_some()) {
        ""
    } else {
        "if the app saves its state and exits on SIGTERM, "
    };
    let step = format!(
        "{condition}run `byz snapshot{service}` to compare the apps' files and repair them now"
    );
    (!waiting.is_empty()).then(|| Finding::new(text).advising("", step))
}
