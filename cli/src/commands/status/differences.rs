//! The pages whose responses differ, and whose fault that is, as far as f+1 replicas report it.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use byzantine_cli_base::output;
use byzantine_status::{
    Differences, DifferingPage, ORDER_ADVICE, ORDER_SOURCE, ObservationKind, Reports, Status,
};
use serde::Serialize;

use super::findings::{Finding, named};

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
    pub(super) fn of(statuses: &Reports) -> Self {
        let is_said = |says: &dyn Fn(&Differences) -> bool| {
            statuses.is_said(|report| report.differences.as_ref().is_some_and(says))
        };
        let mut suspects = statuses.named(|report| report.accused_of(ObservationKind::WrongAnswer));
        // A sidecar that has just started has yet to see that the app is the cause.
        suspects.retain(|replica| !is_said(&|it| it.excuses(*replica)));
        Self {
            nondeterministic: is_said(&|it| it.nondeterministic),
            suspects,
            pages: pages(statuses),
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
fn pages(statuses: &Reports) -> Vec<DifferingPage> {
    fn all(report: &Status) -> impl Iterator<Item = &DifferingPage> {
        report.differences.iter().flat_map(|seen| &seen.pages)
    }
    let page = |name: &String| {
        let listed = |report| all(report).find(|listed| listed.page == *name);
        let replicas = |report| listed(report).map_or_default(|page| page.replicas.clone());
        Some(DifferingPage {
            page: name.clone(),
            requests: statuses.reached(|report| Some(listed(report)?.requests))?,
            failed: statuses.reached(|report| Some(listed(report)?.failed))?,
            only_order: statuses.reached(|report| Some(listed(report)?.only_order))?,
            replicas: statuses.named(replicas).into_iter().collect(),
        })
    };
    let names = statuses.named(|report| all(report).map(|listed| &listed.page));
    let mut pages: Vec<DifferingPage> = names.into_iter().filter_map(page).collect();
    pages.sort_by_key(|it| Reverse(it.requests));
    pages
}
