//! The pages whose responses differ, and whose fault that is, as far as f+1 replicas report it.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use byzantine_cli_base::output;
use byzantine_status::{
    Differences, DifferingPage, ORDER_ADVICE, ORDER_SOURCE, ObservationKind, Status,
};
use serde::Serialize;

use super::findings::{Finding, named};
use crate::service::admin::witnesses;

const NONDETERMINISTIC: &str = "the app is not deterministic: correct replicas gave different \
     responses. A request gets a 502 unless a quorum gives the same one";

const DOCTOR: &str = "make the app give the same response on every replica; `byz doctor --record \
     ../requests.json -- COMMAND` finds the cause when you send it the requests below";

/// What no faulty replica can have invented or hidden. It is part of the JSON output.
#[derive(Debug, Default, Serialize)]
pub(super) struct Agreed {
    /// Whether correct replicas have given different responses.
    pub(super) nondeterministic: bool,
    /// The replicas whose wrong responses the app does not explain.
    pub(super) suspects: BTreeSet<u8>,
    /// The most requests first.
    pages: Vec<DifferingPage>,
}

impl Agreed {
    pub(super) fn of(statuses: &[Option<Status>]) -> Self {
        let needed = witnesses(statuses).max(1);
        let reports = statuses.iter().flatten();
        let reports: Vec<&Differences> = reports.filter_map(|it| it.differences.as_ref()).collect();
        let is_said = |says: &dyn Fn(&Differences) -> bool| {
            reports.iter().filter(|it| says(it)).count() >= needed
        };
        let accused = statuses.iter().flatten().map(|status| {
            let seen = status.observations.iter();
            let wrong = seen.filter(|it| it.kind == ObservationKind::WrongAnswer);
            wrong.filter_map(|it| it.replica).collect()
        });
        let mut suspects = common(accused, needed);
        // A sidecar that has just started has yet to see that the app is the cause.
        suspects.retain(|replica| !is_said(&|it| it.excuses(*replica)));
        Self {
            nondeterministic: is_said(&|it| it.nondeterministic),
            suspects,
            pages: pages(&reports, needed),
        }
    }

    pub(super) const fn has_pages(&self) -> bool {
        !self.pages.is_empty()
    }

    pub(super) fn findings(&self) -> Vec<Finding> {
        let is_order = self.has_pages() && self.pages.iter().all(|it| it.only_order);
        let advice = if is_order { ORDER_ADVICE } else { DOCTOR };
        let cause = self.nondeterministic;
        let cause = cause.then(|| Finding::new(NONDETERMINISTIC).advising("", advice));
        let pages = self.pages.iter().map(|it| Finding::new(self.line(it)));
        cause.into_iter().chain(pages).collect()
    }

    fn line(&self, it: &DifferingPage) -> String {
        let requests = output::counted(it.requests, "request", "requests");
        let mut parts = vec![format!("{}: {requests}", output::quoted(&it.page))];
        parts.extend((it.failed > 0).then(|| format!("of which {} got a 502", it.failed)));
        if !it.replicas.is_empty() && it.replicas.iter().all(|it| self.suspects.contains(it)) {
            parts.push(format!("only on {}", named(&it.replicas)));
        }
        let line = parts.join(", ");
        if it.only_order {
            return format!("{line}; only the order of its parts differs, and {ORDER_SOURCE}");
        }
        line
    }
}

/// The pages that enough replicas list, with counts that as many have reached.
fn pages(reports: &[&Differences], needed: usize) -> Vec<DifferingPage> {
    let mut all: BTreeMap<&str, BTreeMap<usize, &DifferingPage>> = BTreeMap::new();
    for (by, report) in reports.iter().enumerate() {
        for it in &report.pages {
            all.entry(&it.page).or_default().insert(by, it);
        }
    }
    let page = |(name, listed): (&str, BTreeMap<usize, &DifferingPage>)| {
        let reached = |count: fn(&DifferingPage) -> u64| {
            let mut counts: Vec<u64> = listed.values().map(|it| count(it)).collect();
            counts.sort_unstable();
            counts.into_iter().nth_back(needed - 1)
        };
        let mut page = DifferingPage::default();
        (page.requests, page.failed) = (reached(|it| it.requests)?, reached(|it| it.failed)?);
        page.only_order = listed.values().filter(|it| it.only_order).count() >= needed;
        let replicas = listed
            .values()
            .map(|it| it.replicas.iter().copied().collect());
        page.replicas = common(replicas, needed).into_iter().collect();
        name.clone_into(&mut page.page);
        Some(page)
    };
    let mut pages: Vec<DifferingPage> = all.into_iter().filter_map(page).collect();
    pages.sort_by_key(|it| Reverse(it.requests));
    pages
}

/// The replicas that enough of the sets contain.
fn common(sets: impl Iterator<Item = BTreeSet<u8>>, needed: usize) -> BTreeSet<u8> {
    let mut counts: BTreeMap<u8, usize> = BTreeMap::new();
    for replica in sets.flatten() {
        *counts.entry(replica).or_default() += 1;
    }
    counts.retain(|_, count| *count >= needed);
    counts.into_keys().collect()
}
