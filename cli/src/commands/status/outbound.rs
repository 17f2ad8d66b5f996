//! The other services to which the replicas' apps have connected.

use std::collections::BTreeMap;

use byzantine_behavior::Feature;
use byzantine_status::{Reports, direct_calls};

use super::findings::{Finding, Section};
use crate::service::outbound_advice::{IF_ALLOWED, IF_BLOCKED};

pub(super) fn section(answers: &Reports) -> Section {
    let reports: Vec<_> = answers.present().flat_map(|it| &it.outbound).collect();
    let mut totals = BTreeMap::<&str, (u64, u64)>::new();
    for destination in reports.iter().flat_map(|it| &it.destinations) {
        let (allowed, blocked) = totals.entry(&destination.address).or_default();
        *allowed = allowed.saturating_add(destination.allowed);
        *blocked = blocked.saturating_add(destination.blocked);
    }
    let is_refused = reports.iter().all(|it| it.refuses_direct);
    let all = || reports.iter().flat_map(|it| &it.destinations);
    let advice = direct_calls::advice(all().map(|it| it.is_database), is_refused);
    let (who, next) = if is_refused {
        (
            "refused, since every replica and every replay would call them",
            &*advice,
        )
    } else if reports.iter().all(|it| it.blocks_replays) {
        ("every replica calls them; replays cannot", IF_BLOCKED)
    } else {
        ("every replica and every replay calls them", IF_ALLOWED)
    };
    let next = if all().any(|it| it.is_database) {
        &advice
    } else {
        next
    };
    let line = |(address, (allowed, blocked)): (&str, _)| {
        let is_database = all().any(|it| it.address == address && it.is_database);
        let address = direct_calls::name(address, is_database);
        format!("{address} (connections: {allowed} allowed, {blocked} blocked)")
    };
    let mut lines: Vec<_> = totals.into_iter().map(line).collect();
    if reports.iter().any(|it| it.unlisted > 0) {
        lines.push("further destinations, which are not listed".to_owned());
    }
    // A library that can refuse these connections allows them only if the owner has said so.
    let can_refuse = answers.is_said(|report| Feature::RefusedDirectCalls.is_in(report.library));
    let finding = |it| {
        let finding = Finding::new(it).chosen_if(can_refuse && !is_refused);
        finding.advising("for the app's calls to other services", next)
    };
    let findings = lines.into_iter().map(finding).collect();
    Section::new(format!("other services ({who})"), findings)
}
