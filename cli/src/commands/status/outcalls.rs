//! The agreed calling paths and upstreams, and the outcalls that have failed.

use std::collections::{BTreeMap, BTreeSet};

use byzantine_cli_base::output::instant::rfc3339;
use byzantine_cli_base::output::{self, summary};
use byzantine_proof::Outcalls;
use byzantine_status::{OutcallCount, OutcallOutcome, Reports};
use serde::Serialize;
use serde_json::{Value, json};

use super::findings::{Finding, named};
use crate::service::admin::agreed_outcalls;

/// Only `--verbose` shows a failure that has not recurred for this long.
const RECENT_MS: u64 = 3_600_000;

/// The most failures of one replica that are listed. The latest come first.
const MAX_LISTED: usize = 16;

/// The outcalls to one upstream that have failed in one way. The names are part of the JSON output.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Failure<'a> {
    upstream: &'a str,
    outcome: &'a str,
    /// Absent for an outcome of a later release.
    meaning: Option<&'static str>,
    advice: Option<&'static str>,
    replicas: BTreeSet<usize>,
    /// Whether more than f replicas report it. The numbers are then no higher than a correct one's.
    confirmed: bool,
    count: u64,
    last_ms: u64,
    /// The replicas that name each request as the last to fail.
    requests: BTreeMap<&'a str, BTreeSet<usize>>,
}

/// The line about a service that may make outcalls.
pub(super) fn headline(answers: &Reports) -> Option<String> {
    let agreed = agreed_outcalls(answers)?;
    let (upstreams, paths) = (summary(agreed.upstreams()), summary(agreed.paths()));
    Some(format!("outcalls to {upstreams}, from writes to {paths}"))
}

pub(super) fn findings(answers: &Reports, now_ms: u64) -> Vec<Finding> {
    failures(answers)
        .iter()
        .map(|it| it.finding(now_ms))
        .collect()
}

pub(super) fn as_json(answers: &Reports) -> Value {
    let agreed = agreed_outcalls(answers);
    json!({
        "paths": agreed.as_ref().map_or(&[][..], Outcalls::paths),
        "upstreams": agreed.as_ref().map_or(&[][..], Outcalls::upstreams),
        "failures": failures(answers),
    })
}

/// The latest first.
fn failures(answers: &Reports) -> Vec<Failure<'_>> {
    let mut kinds = BTreeMap::<_, BTreeMap<usize, &OutcallCount>>::new();
    // A report belongs to the replica that was asked, whatever number it claims.
    for (replica, (_, answer)) in answers.asked().enumerate() {
        let all = answer.iter().flat_map(|it| &it.outcalls);
        let has_failed = |it: &&OutcallCount| it.outcome != OutcallOutcome::Responded.name();
        let mut failed: Vec<_> = all.filter(has_failed).filter(|it| it.count > 0).collect();
        failed.sort_by_key(|it| std::cmp::Reverse(it.last_ms));
        for it in failed.into_iter().take(MAX_LISTED) {
            kinds
                .entry((&*it.upstream, &*it.outcome))
                .or_default()
                .insert(replica, it);
        }
    }
    let needed = answers.witnesses();
    let failure = |(kind, reports)| Failure::of(kind, &reports, needed);
    let mut all: Vec<_> = kinds.into_iter().map(failure).collect();
    all.sort_by_key(|it| std::cmp::Reverse((it.confirmed, it.last_ms)));
    all
}

impl<'a> Failure<'a> {
    fn of(
        (upstream, outcome): (&'a str, &'a str),
        reports: &BTreeMap<usize, &'a OutcallCount>,
        needed: usize,
    ) -> Self {
        let reached = |number: fn(&OutcallCount) -> u64| {
            let mut all: Vec<u64> = reports.values().map(|it| number(it)).collect();
            all.sort_unstable();
            all[all.len().saturating_sub(needed)]
        };
        let mut requests = BTreeMap::<_, BTreeSet<usize>>::new();
        for (replica, it) in reports {
            if let Some(request) = it.request.as_deref() {
                requests.entry(request).or_default().insert(*replica);
            }
        }
        let known = OutcallOutcome::named(outcome);
        Self {
            upstream,
            outcome,
            meaning: known.map(OutcallOutcome::meaning),
            advice: known.map(OutcallOutcome::advice),
            replicas: reports.keys().copied().collect(),
            confirmed: reports.len() >= needed,
            count: reached(|it| it.count),
            last_ms: reached(|it| it.last_ms),
            requests,
        }
    }

    fn finding(&self, now_ms: u64) -> Finding {
        // Only a name can be part of advice, which has no author.
        let name = |text: &'a str| {
            let is_name = Outcalls::check_name(&text.replace('_', "-")).is_ok();
            if is_name { text } else { "(unknown)" }
        };
        let (upstream, outcome) = (name(self.upstream), name(self.outcome));
        let (count, last, by) = (self.count, rfc3339(self.last_ms), named(&self.replicas));
        let meaning = self.meaning.map(|it| format!(". {it}"));
        let mut finding = Finding::new(format!(
            "{upstream}: {outcome}, {count}×, last at {last}, seen by {by}{}",
            meaning.unwrap_or_default()
        ));
        let during = |(request, by): (&&str, &BTreeSet<usize>)| {
            format!(
                "last during {} (seen by {})",
                output::quoted(request),
                named(by)
            )
        };
        finding.details = self.requests.iter().map(during).collect();
        if let Some(advice) = self.advice {
            finding = finding.advising(format!("for the outcalls to {upstream}"), advice);
        }
        if let Some(advice) = finding.advice.as_mut().filter(|_| !self.confirmed) {
            advice.by.clone_from(&self.replicas);
        }
        finding.minor_if(now_ms.saturating_sub(self.last_ms) > RECENT_MS)
    }
}

#[cfg(test)]
mod tests {
    use byzantine_status::Status;

    use super::*;

    fn reporting(outcome: &str, count: u64) -> Status {
        let (mut whole, mut it) = (Status::default(), OutcallCount::default());
        (it.upstream, it.outcome) = ("mail".to_owned(), outcome.to_owned());
        (it.count, it.last_ms) = (count, count);
        (whole.fault_tolerance, whole.outcalls) = (1, vec![it]);
        whole
    }

    #[test]
    fn one_replica_can_neither_raise_a_count_nor_confirm_a_failure() {
        let reports = [
            ("timed_out", 2),
            ("timed_out", 900),
            ("broken", 7),
            ("responded", 5),
        ];
        let answers = reports.map(|(outcome, count)| Some(reporting(outcome, count)));
        let answers = Reports::of_addresses(answers.into());
        let found = failures(&answers);
        let found: Vec<_> = found
            .iter()
            .map(|it| (it.outcome, it.count, it.confirmed))
            .collect();
        assert_eq!(found, [("timed_out", 2, true), ("broken", 7, false)]);
    }
}
