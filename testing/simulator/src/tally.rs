//! What many runs came to: how many of them did each thing, and whether some did nothing at all.

use std::collections::BTreeMap;

use byzantine_consensus::Rejection;
use serde::Serialize;
use strum::VariantArray;

use crate::check::EXPIRED_KEY_REUSED;
use crate::executor::{DISCARDED, USED};
use crate::fault::{Fault, Faults};
use crate::plan::Options;
use crate::world::{
    ADOPTED, AROUND_HORIZONS, AROUND_OUTCALLS, AROUND_TICKS, BOUNDED, CHANGES, CUTS, OUTCALLS,
    Report, TICKS,
};

/// Every kind of message.
pub const MESSAGES: [&str; 16] = [
    "REQUESTS",
    "PRE-PREPARE",
    "PREPARE",
    "COMMIT",
    "RESULT",
    "PROMISE",
    "ATTEST",
    "SUSPECT",
    "VIEW-CHANGE",
    "NEW-VIEW",
    "STATUS",
    "WAITING",
    "ASK",
    "GIVE",
    "READ",
    "READ-RESULT",
];

/// Every kind of answer that a client takes.
const ANSWERS: [&str; 5] = ["app", "verdict", "reused", "late", "gone"];

/// What must occur in runs that reconfigure, besides each change and each cut.
const AROUND_CHANGES: [&str; 5] = [
    "APPROVE",
    "approval withdrawn",
    "proof fetched",
    "sleeper",
    ADOPTED,
];

/// What must occur in runs with unordered reads.
const AROUND_READS: [&str; 5] = [
    "read served",
    "read ordered: unavailable",
    "read ordered: stale",
    "read ordered: unmatched",
    "read ordered: timeout",
];

/// What must occur in runs with snapshots.
pub const AROUND_SNAPSHOTS: [&str; 7] = [
    "pruned",
    "followed without bodies",
    "snapshot fetched",
    "snapshot restored",
    "restore failed",
    "outvoted",
    "batch passed over",
];

/// The share of runs in which everything must occur, in per cent, and how many runs it takes to
/// judge that.
const LEAST_PER_CENT: u64 = 1;
const LEAST_RUNS: u64 = 2000;

/// The sum of many runs.
#[derive(Debug, Clone, Default, Serialize)]
pub struct Tally {
    pub runs: u64,
    pub events: u64,
    /// In how many runs each thing occurred.
    pub runs_with: BTreeMap<&'static str, u64>,
    pub failures: Vec<Failure>,
    /// The most views that any run took after the healing.
    pub most_views: u64,
    /// The longest time after the healing until all was answered, in virtual milliseconds.
    pub slowest_ms: u64,
    /// Whether faults or attacks were chosen by hand, or no group tolerates a faulty member, so that not
    /// everything can occur.
    pub narrowed: bool,
}

/// A run that broke a promise.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Failure {
    /// What repeats it.
    pub arguments: String,
    pub invariant: String,
    pub detail: String,
}

/// Failures that are kept; more are only counted.
const KEPT_FAILURES: usize = 200;

impl Tally {
    pub fn add(&mut self, options: &Options, report: &Report) {
        self.runs += 1;
        self.events += report.events;
        self.most_views = self.most_views.max(report.views);
        self.slowest_ms = self.slowest_ms.max(report.healed_in / 1000);
        for name in report.counts.keys() {
            *self.runs_with.entry(name).or_default() += 1;
        }
        if let Some(violation) = &report.violation
            && self.failures.len() < KEPT_FAILURES
        {
            self.failures.push(Failure {
                arguments: options.arguments(),
                invariant: violation.invariant.to_owned(),
                detail: violation.detail.clone(),
            });
        }
    }

    /// What occurred in too few runs to say that it was tested, with the number of runs.
    pub fn vacuous(&self) -> Vec<(String, u64)> {
        if self.runs < LEAST_RUNS || self.narrowed {
            return Vec::new();
        }
        let general = Faults::ALL
            .iter()
            .filter(|it| !Fault::OF_SNAPSHOTS.contains(it));
        let faults = general.map(Fault::name);
        // Too close to the limit for random seeds to judge. `tests/simulator/seeds.rs` shows that
        // it strikes.
        let frequent = Fault::OF_SNAPSHOTS
            .into_iter()
            .filter(|it| *it != Fault::CorruptSnapshot);
        let rejections = Rejection::VARIANTS.iter().map(<&str>::from);
        let all = faults.chain(MESSAGES).chain(ANSWERS).chain(rejections);
        let runs = |name: &str| self.runs_with.get(name).copied().unwrap_or(0);
        let rare = |name: &str, of: u64| runs(name) * 100 < of * LEAST_PER_CENT;
        let changes = CHANGES.into_iter().chain(CUTS).chain(AROUND_CHANGES);
        let all = all
            .chain(["reconfigured", BOUNDED, TICKS, OUTCALLS, EXPIRED_KEY_REUSED])
            .filter(|it| rare(it, self.runs));
        let held = [USED, DISCARDED].into_iter();
        let forgeries = ["forgery ordered"].into_iter();
        all.chain(changes.filter(|it| rare(it, runs("reconfigured"))))
            .chain(held.filter(|it| rare(it, runs(Fault::Tentative.name()))))
            .chain(forgeries.filter(|it| rare(it, runs(Fault::Signatures.name()))))
            .chain(
                AROUND_READS
                    .into_iter()
                    .filter(|it| rare(it, runs(Fault::Reads.name()))),
            )
            .chain(
                AROUND_SNAPSHOTS
                    .into_iter()
                    .chain(frequent.map(Fault::name))
                    .filter(|it| rare(it, runs(Fault::Snapshots.name()))),
            )
            .chain(
                ["call voided"]
                    .into_iter()
                    .filter(|it| rare(it, runs(Fault::Voids.name()))),
            )
            .chain(
                AROUND_HORIZONS
                    .into_iter()
                    .filter(|it| rare(it, runs(BOUNDED))),
            )
            .chain(AROUND_TICKS.into_iter().filter(|it| rare(it, runs(TICKS))))
            .chain(
                AROUND_OUTCALLS
                    .into_iter()
                    .filter(|it| rare(it, runs(OUTCALLS))),
            )
            .map(|name| (name.to_owned(), runs(name)))
            .collect()
    }
}
