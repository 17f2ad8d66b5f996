//! Step 7: decides whether an app may have readers.
//!
//! A stale response of a reader is certified, so the absence of a difference is not enough: a write
//! must have changed a response, and the readers must have followed.

pub(crate) mod trial;

use std::collections::BTreeSet;

use byzantine_cli_base::output::summary;
use serde_json::{Value, json};

use crate::commands::doctor::problem::{Kind, Problem};
use crate::local::exchange::Exchange;

const NO_EVIDENCE: &str = "no write changed the response to a read on a reader";
const ADD_EVIDENCE: &str = "add a write and a GET that shows its result, with --request";

/// What the test of readers has shown.
#[derive(Clone, Default)]
pub(crate) struct ReaderTest {
    pub(crate) is_asked: bool,
    /// The problems, at most one for each request.
    pub(crate) problems: Vec<Problem>,
    /// The requests that readers served.
    pub(crate) reads: BTreeSet<String>,
    /// The reads whose responses changed with a write, in an old reader as in a new one.
    pub(crate) followed: BTreeSet<String>,
    /// Whether nothing would block the readers' connections.
    pub(crate) is_unwatched: bool,
    /// Why a test that the user did not ask for was not completed.
    pub(crate) obstacle: Option<String>,
}

impl ReaderTest {
    pub(crate) fn prevented(obstacle: String) -> Self {
        Self {
            obstacle: Some(obstacle),
            ..Self::default()
        }
    }

    pub(crate) fn add(&mut self, problem: Problem) {
        if self.problems.iter().all(|it| it.request != problem.request) {
            self.problems.push(problem);
        }
    }

    fn has_passed(&self) -> bool {
        self.problems.is_empty() && !self.followed.is_empty()
    }

    /// The problems for a user who gave `--readers`. A lack of evidence is one.
    pub(crate) fn problems(test: Option<&Self>, first: &Exchange) -> Vec<Problem> {
        let (why, advice) = match test {
            None => ("no restart point has succeeded", "see the warnings"),
            Some(it) if it.problems.is_empty() && !it.has_passed() => (NO_EVIDENCE, ADD_EVIDENCE),
            Some(it) => return it.problems.clone(),
        };
        let message = format!("readers are not tested: {why}");
        vec![Problem::without_values(
            Kind::ReadersUntested,
            first,
            message,
            advice,
        )]
    }

    pub(crate) fn reason(&self) -> String {
        if let Some(obstacle) = &self.obstacle {
            return format!("not tested: {obstacle}. To test them, add --readers 4");
        }
        if !self.problems.is_empty() {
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

    pub(crate) fn to_json(&self) -> Value {
        json!({
            "passed": self.has_passed(),
            "reason": self.reason(),
            "findings": self.problems.iter().map(Problem::to_json).collect::<Value>(),
            "followed": self.followed,
            "notCovered": self.unchanged(),
        })
    }
}
