//! What the operator reports, with each message once.

use super::findings::{Finding, Section, grouped, split_advice};
use crate::kubernetes::kubectl::resource::{Condition, Member};

/// The types and reasons of conditions that only repeat what the page says elsewhere.
const REPEATED: [&str; 4] = [
    "LedgerBounded",
    "ReplaysIsolated",
    "QuorumAvailable",
    "ReplicaDown",
];

/// The reasons of conditions about direct connections that are allowed. The replicas' own reports
/// show whether the owner chose that, and give the next step if not.
const ALLOWED: [&str; 2] = ["OutboundCallsRepeat", "OutboundReplaysBlocked"];

const TITLE: &str = "the operator last reported";

const STARTING: &str = "wait; the service is starting";

/// The conditions of a service on Kubernetes. A service elsewhere has none.
#[derive(Default, Clone, Copy)]
pub(super) struct Report<'a> {
    pub(super) conditions: &'a [Condition],
    /// The message about each replica.
    pub(super) members: &'a [Member],
    /// The report's age, if it is too old to be believed.
    pub(super) stale_for: Option<humantime::Duration>,
}

impl Report<'_> {
    /// Whether a service that has served can no longer order requests. Only the operator knows
    /// whether the missing replicas still have their volumes.
    pub(super) fn is_quorum_lost(&self) -> bool {
        self.believed("Ready")
            .is_some_and(|it| it.reason == "QuorumLost")
    }

    /// The next step for a service that does not serve, if the operator knows one.
    pub(super) fn step_to_serving(&self) -> Option<&str> {
        let advice = |kind| split_advice(&self.believed(kind)?.message).1;
        // The page has the members' messages already, so a pointer to them is no step.
        let step = |kind| advice(kind).filter(|it| !it.contains("status.members"));
        let is_starting = |it: &Condition| ["Starting", "Enrolling"].contains(&it.reason.as_str());
        let starting = self
            .believed("Ready")
            .is_some_and(is_starting)
            .then_some(STARTING);
        let lost = step("Ready").filter(|_| self.is_quorum_lost());
        (lost.or_else(|| step("Stalled")).or(starting))
            .or_else(|| step("Ready").or_else(|| step("Degraded")))
    }

    fn believed(&self, kind: &str) -> Option<&Condition> {
        let mut believed = self.conditions.iter().filter(|_| self.stale_for.is_none());
        believed.find(|it| it.kind == kind)
    }

    /// Why the operator thinks that a replica is down.
    pub(super) fn about_replica(&self, replica: usize) -> Option<&str> {
        let message = self.members.get(replica)?.message.as_str();
        (self.stale_for.is_none() && split_advice(message).1.is_some()).then_some(message)
    }

    pub(super) fn section(&self) -> Section {
        let mut groups = grouped(self.conditions.iter().collect(), |it| it.message.clone());
        // What blocks the operator comes before its standing recommendations.
        groups.sort_by_key(|(_, group)| group.iter().all(|it| it.kind != "Stalled"));
        let mut findings: Vec<_> = groups.iter().map(|(_, it)| finding(it)).collect();
        let Some(age) = self.stale_for else {
            return Section::new(TITLE, findings);
        };
        for finding in &mut findings {
            finding.advice = None;
        }
        let stale = Finding::new(format!("this report is stale, from {age} ago"));
        findings.insert(0, stale.advising("", "check that the operator runs"));
        Section::new(TITLE, findings)
    }
}

/// Conditions with one message.
fn finding(group: &[&Condition]) -> Finding {
    let (text, advice) = split_advice(&group[0].message);
    let name = |it: &&Condition| format!("{}={} {}", it.kind, it.status, it.reason);
    let names: Vec<String> = group.iter().map(name).collect();
    let is_notable = |it: &&Condition| {
        let is_repeated = REPEATED
            .iter()
            .any(|word| *word == it.kind || *word == it.reason);
        it.kind == "Ready" || (advice.is_some() && !is_repeated)
    };
    let finding = Finding::new(format!("{}: {text}", names.join(", ")));
    let finding = finding.minor_if(!group.iter().any(is_notable));
    let finding = finding.chosen_if(ALLOWED.contains(&group[0].reason.as_str()));
    match advice {
        Some(advice) => finding.advising(format!("for {}", group[0].reason), advice),
        None => finding,
    }
}
