//! Whether an app may have readers, and the options that ask for them.
//!
//! A stale response of a reader is certified, so the absence of a difference is not enough: a write
//! must have changed a response, and the readers must have followed.

use std::collections::BTreeSet;

use byzantine_config::{ConfigError, ReaderPaths};
use clap::Args;
use serde_json::{Value, json};

use super::finding::{Finding, Kind};
use crate::error::CliError;
use crate::local::exchange::Exchange;
use crate::output::summary;

const NO_EVIDENCE: &str = "no write changed the response to a read on a reader";
const ADD_EVIDENCE: &str = "add a write and a GET that shows its result, with --request";

/// The options for `spec.app.readers` and its paths.
#[derive(Debug, Clone, Args)]
pub(super) struct ReaderOptions {
    /// Check that the app works with reader processes, as in `byz run`, and recommend so many;
    /// implies --crash-safe
    #[arg(long = "readers", value_name = "N", default_value_t = 0)]
    #[arg(value_parser = clap::value_parser!(u8).range(..=16))]
    pub(super) count: u8,
    /// With --readers: a path under which GET and HEAD run on readers, or after ! one under which
    /// they do not; may be repeated [default: /]
    #[arg(long = "read-only-path", value_name = "PATH")]
    pub(super) read_only_paths: Vec<String>,
}

/// What the test of readers has shown.
#[derive(Clone, Default)]
pub(super) struct ReaderTest {
    pub(super) is_asked: bool,
    /// At most one for each request.
    pub(super) findings: Vec<Finding>,
    /// The requests that readers served.
    pub(super) reads: BTreeSet<String>,
    /// The reads whose responses changed with a write, in an old reader as in a new one.
    pub(super) followed: BTreeSet<String>,
    /// Whether nothing would block their connections.
    pub(super) is_unwatched: bool,
    /// Why a test that the user did not ask for was not completed.
    pub(super) obstacle: Option<String>,
}

impl ReaderOptions {
    pub(super) const fn is_asked(&self) -> bool {
        self.count > 0
    }

    pub(super) fn paths(&self) -> ReaderPaths {
        ReaderPaths::new(self.read_only_paths.clone())
    }

    pub(super) fn check(&self) -> Result<(), CliError> {
        let (given, why) = match (self.paths().check(), self.read_only_paths.first()) {
            (Err(ConfigError::Field { found, rule, .. }), _) => (found, rule),
            (_, Some(path)) if !self.is_asked() => {
                (path.clone(), "the doctor checks it only for readers")
            }
            _ => return Ok(()),
        };
        Err(CliError::Option {
            option: "--read-only-path",
            given,
            why: why.to_owned(),
            next: "give --readers with a path such as /notes, or with '!/logout' to exclude one"
                .to_owned(),
        })
    }
}

impl ReaderTest {
    pub(super) fn prevented(obstacle: String) -> Self {
        Self {
            obstacle: Some(obstacle),
            ..Self::default()
        }
    }

    pub(super) fn add(&mut self, finding: Finding) {
        if self.findings.iter().all(|it| it.request != finding.request) {
            self.findings.push(finding);
        }
    }

    fn has_passed(&self) -> bool {
        self.findings.is_empty() && !self.followed.is_empty()
    }

    /// What keeps a user who asked for readers from a recommendation.
    pub(super) fn problems(test: Option<&Self>, first: &Exchange) -> Vec<Finding> {
        let (why, advice) = match test {
            None => ("no restart point has succeeded", "see the warnings"),
            Some(it) if it.findings.is_empty() && !it.has_passed() => (NO_EVIDENCE, ADD_EVIDENCE),
            Some(it) => return it.findings.clone(),
        };
        let message = format!("readers are not tested: {why}");
        vec![Finding::lacking(
            Kind::ReadersUntested,
            first,
            message,
            advice,
        )]
    }

    pub(super) fn reason(&self) -> String {
        if let Some(obstacle) = &self.obstacle {
            return format!("not tested: {obstacle}. To test them, add --readers 4");
        }
        if !self.findings.is_empty() {
            return "no: with readers, clients would get errors or wrong responses".to_owned();
        }
        if self.followed.is_empty() {
            return format!("unknown: {NO_EVIDENCE}; {ADD_EVIDENCE}");
        }
        let unchanged = match &self.unchanged()[..] {
            [] => String::new(),
            reads => format!("{}, which no write changed, and ", summary(reads)),
        };
        let offer = ". If it has none, --readers 4 in `byz run` serves reads in parallel";
        format!(
            "yes for {}, where they followed each write. Not covered: {unchanged}all other \
             requests. A cache in the app's memory or temporary files would get stale responses certified there{}",
            summary(&Vec::from_iter(&self.followed)),
            if self.is_asked { "" } else { offer }
        )
    }

    fn unchanged(&self) -> Vec<&String> {
        self.reads.difference(&self.followed).collect()
    }

    pub(super) fn to_json(&self) -> Value {
        json!({
            "passed": self.has_passed(),
            "reason": self.reason(),
            "findings": self.findings.iter().map(Finding::to_json).collect::<Value>(),
            "followed": self.followed,
            "notCovered": self.unchanged(),
        })
    }
}
