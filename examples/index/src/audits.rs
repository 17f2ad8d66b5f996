//! What the auditors have reported about one provider.

use std::collections::{BTreeMap, BTreeSet};

use http::StatusCode;
use serde::{Deserialize, Serialize};

use crate::limits::WINDOW_DAYS;
use crate::problem::{Problem, Result};
use crate::report::{Audit, Outcome};

const DAY_MS: u64 = 24 * 60 * 60 * 1000;

/// The agreed time of a request, in milliseconds since 1970.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub(crate) struct Time(pub(crate) u64);

/// An audit, and when it was reported.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Filed {
    time: Time,
    #[serde(flatten)]
    pub(crate) audit: Audit,
}

#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Audits {
    /// The UTC days with a pass; at most [`WINDOW_DAYS`].
    passed: BTreeSet<u64>,
    /// The size of the longest log that has passed.
    leaves: u64,
    /// Each auditor's latest report.
    latest: BTreeMap<String, Filed>,
    /// Each auditor's first failed audit. A later pass does not clear it: the provider may have
    /// rewritten its log in between.
    failures: BTreeMap<String, Filed>,
}

impl Time {
    fn day(self) -> u64 {
        self.0 / DAY_MS
    }

    fn first_counted_day(self) -> u64 {
        self.day().saturating_sub(WINDOW_DAYS - 1)
    }
}

impl Audits {
    pub(crate) fn file(&mut self, auditor: &str, audit: Audit, time: Time) -> Result<()> {
        let filed = Filed { time, audit };
        match filed.audit.result {
            Outcome::Passed => self.pass(filed.audit.leaves, time)?,
            Outcome::Wrong => {
                let first = self.failures.entry(auditor.to_owned());
                first.or_insert_with(|| filed.clone());
            }
            Outcome::Undecided => {}
        }
        self.latest.insert(auditor.to_owned(), filed);
        Ok(())
    }

    /// Withdraws an auditor's own failed audit, and returns whether there was one.
    pub(crate) fn retract(&mut self, auditor: &str) -> bool {
        self.failures.remove(auditor).is_some()
    }

    /// An accepted recovery has continued the log at this size, so a pass need cover no more.
    pub(crate) fn shorten(&mut self, leaves: u64) {
        self.leaves = self.leaves.min(leaves);
    }

    pub(crate) fn passed_days(&self, now: Time) -> usize {
        self.passed.range(now.first_counted_day()..).count()
    }

    pub(crate) fn latest(&self) -> &BTreeMap<String, Filed> {
        &self.latest
    }

    pub(crate) fn failures(&self) -> &BTreeMap<String, Filed> {
        &self.failures
    }

    /// A provider can end its log wherever it likes, so a shorter log than before is no pass.
    fn pass(&mut self, leaves: u64, time: Time) -> Result<()> {
        if leaves < self.leaves {
            let detail = format!(
                "this audit covers {leaves} leaves, but an earlier one covered {}; audit again",
                self.leaves
            );
            return Err(Problem::new(StatusCode::CONFLICT, detail));
        }
        self.leaves = leaves;
        self.passed.insert(time.day());
        self.passed.retain(|day| *day >= time.first_counted_day());
        Ok(())
    }
}
