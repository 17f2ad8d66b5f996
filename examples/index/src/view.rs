//! The JSON documents that describe providers.

use std::collections::BTreeMap;

use byzantine_proof::Policy;
use serde::Serialize;

use crate::audits::{Filed, Time};
use crate::provider::{Ground, Provider};

/// A provider's reputation.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Summary {
    id: String,
    service: String,
    epoch: u64,
    faults: usize,
    passed_days: usize,
    convictions: usize,
    open_complaints: usize,
    grounds: Vec<Ground>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    awaited_recoveries: Vec<String>,
}

/// A reputation, and what a client needs to call the provider.
#[derive(Serialize)]
pub(crate) struct Offer<'a> {
    #[serde(flatten)]
    summary: Summary,
    gateways: &'a [String],
    /// Absent while it would name lost members.
    #[serde(skip_serializing_if = "Option::is_none")]
    policy: Option<String>,
}

/// All that the index knows of a provider.
#[derive(Serialize)]
pub(crate) struct Record<'a> {
    #[serde(flatten)]
    offer: Offer<'a>,
    app: &'a str,
    membership: String,
    reports: &'a BTreeMap<String, Filed>,
    failures: &'a BTreeMap<String, Filed>,
    evidence: Vec<String>,
    complaints: &'a BTreeMap<String, String>,
}

impl Summary {
    pub(crate) fn of(provider: &Provider, now: Time) -> Self {
        let (first, newest) = (provider.conduct.first(), provider.conduct.newest());
        let awaited = provider.conduct.awaited().iter();
        Self {
            id: first.digest().to_string(),
            service: first.service().to_string(),
            epoch: newest.epoch(),
            faults: newest.f(),
            passed_days: provider.audits.passed_days(now),
            convictions: provider.conduct.convictions(),
            open_complaints: provider.complaints().len(),
            grounds: provider.grounds(now),
            awaited_recoveries: awaited.map(ToString::to_string).collect(),
        }
    }
}

impl<'a> Offer<'a> {
    pub(crate) fn of(provider: &'a Provider, now: Time) -> Self {
        let policy = || Policy::of(provider.conduct.newest()).to_string();
        Self {
            summary: Summary::of(provider, now),
            gateways: &provider.gateways,
            policy: (!provider.is_recovering()).then(policy),
        }
    }
}

impl<'a> Record<'a> {
    pub(crate) fn of(provider: &'a Provider, now: Time) -> Self {
        let verdicts = provider.conduct.verdicts();
        let evidence = verdicts.map(|verdict| format!("{verdict}, in epoch {}", verdict.epoch));
        Self {
            offer: Offer::of(provider, now),
            app: &provider.app,
            membership: provider.conduct.first().to_text(),
            reports: provider.audits.latest(),
            failures: provider.audits.failures(),
            evidence: evidence.collect(),
            complaints: provider.complaints(),
        }
    }
}
