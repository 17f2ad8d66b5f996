//! The runbook has an entry for every reason that a Condition can give, and for no other; and
//! names every reason for which an enrolment is refused.

use std::collections::BTreeSet;
use std::fs;
use std::path::PathBuf;

use byzantine_operator::crd::reason::Reason;
use byzantine_operator::enrolment;

/// The sections of the runbook that are Conditions.
const CONDITIONS: &[&str] = &[
    "Ready",
    "QuorumAvailable",
    "Progressing",
    "Reconciling and Stalled",
    "Degraded",
    "KeysPinned",
    "MembersAgree",
    "RepliesAgree",
    "DirectoriesAgree",
    "FaultsIndependent",
    "LedgerBounded",
    "SelfContained",
    "ReplaysIsolated",
    "FieldsCurrent",
    "SidecarsCurrent",
    "BehaviorCurrent",
    "GatewayChosen",
    "RelayReady",
    "Ticket",
];

fn runbook() -> String {
    let root = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("..");
    fs::read_to_string(root.join("docs/runbook.md")).unwrap()
}

/// The headings of entries below the sections that are Conditions.
fn entries(runbook: &str) -> BTreeSet<&str> {
    let sections = runbook.split("\n## ").skip(1);
    let of_conditions = sections.filter(|section| {
        let heading = section.lines().next().unwrap_or_default();
        CONDITIONS.contains(&heading)
    });
    let lines = of_conditions.flat_map(str::lines);
    lines.filter_map(|line| line.strip_prefix("### ")).collect()
}

#[test]
fn every_reason_has_an_entry_and_every_entry_a_reason() {
    let runbook = runbook();
    let reasons = Reason::ALL.iter().map(|reason| format!("{reason:?}"));
    let pruning = byzantine_operator::crd::reason::PruningReason::ALL.iter();
    let reasons = reasons.chain(pruning.map(|reason| format!("{reason:?}")));
    let outbound = byzantine_operator::crd::reason::OutboundReason::ALL.iter();
    let reasons = reasons.chain(outbound.map(|reason| format!("{reason:?}")));
    let isolation = byzantine_operator::crd::reason::IsolationReason::ALL.iter();
    let reasons = reasons.chain(isolation.map(|reason| format!("{reason:?}")));
    let current = byzantine_operator::crd::reason::CurrentReason::ALL.iter();
    let reasons = reasons.chain(current.map(|reason| format!("{reason:?}")));
    let gateway = byzantine_operator::crd::reason::GatewayReason::ALL.iter();
    let reasons = reasons.chain(gateway.map(|reason| format!("{reason:?}")));
    let relay = byzantine_operator::crd::reason::RelayReason::ALL.iter();
    let reasons = reasons.chain(relay.map(|reason| format!("{reason:?}")));
    let ticket = byzantine_operator::crd::reason::TicketReason::ALL.iter();
    let reasons = reasons.chain(ticket.map(|reason| format!("{reason:?}")));
    let entries = entries(&runbook).into_iter().map(str::to_owned);
    assert_eq!(entries.collect::<BTreeSet<_>>(), reasons.collect());
}

#[test]
fn every_refusal_of_an_enrolment_that_is_told_is_named() {
    let runbook = runbook();
    let section = runbook.split("\n## Enrolment").nth(1).unwrap();
    for reason in enrolment::Reason::ALL {
        let named = section.contains(&format!("`{reason}`"));
        assert!(
            named || !reason.is_suspicious(),
            "{reason} is not in the runbook"
        );
    }
}
