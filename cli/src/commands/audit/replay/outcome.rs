//! Why an audit does not pass.

use byzantine_base::telemetry::status::Differs;
use byzantine_consensus::{Answer, Request};
use byzantine_store::ledger_copy::Objection;
use serde::Serialize;

use crate::error::CliError;

/// The most characters of a request that are shown.
const SHOWN: usize = 120;

/// The end of an audit that does not pass.
pub(super) enum Stop {
    /// The members certified something that they must not have.
    Wrong(Box<Finding>),
    Undecided {
        cause: Cause,
        why: String,
        next: String,
        /// The difference that could not be blamed on the service.
        difference: Option<Box<Finding>>,
    },
    Usage(Box<CliError>),
}

/// Why an audit is undecided.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Cause {
    Unavailable,
    InvalidLedger,
    Pruned,
    Migrated,
    ShortLedger,
    NoBase,
    NoAppVersion,
    NoUpstream,
    SnapshotSwitch,
    NoSecret,
    OutboundBlocked,
    AfterLostResponse,
    VoidRequest,
    AdoptedFiles,
    ReplaysDisagree,
    AppFailed,
    Error,
}

/// What is wrong, and where.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Finding {
    pub(super) kind: Kind,
    pub(super) sequence: u64,
    pub(super) index: Option<u32>,
    pub(super) call: Option<u64>,
    /// Its method and target.
    pub(super) request: Option<String>,
    pub(super) detail: Option<String>,
    /// `ours` is the certified side, and `theirs` the replay's.
    pub(super) differences: Vec<Differs>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Kind {
    Response,
    Judgement,
    Fork,
}

impl Stop {
    pub(super) fn undecided(cause: Cause, why: impl Into<String>, next: impl Into<String>) -> Self {
        Self::Undecided {
            cause,
            why: why.into(),
            next: next.into(),
            difference: None,
        }
    }

    /// Adds the difference that this leaves undecided.
    pub(super) fn about(mut self, finding: Finding) -> Self {
        if let Self::Undecided { difference, .. } = &mut self {
            *difference = Some(Box::new(finding));
        }
        self
    }

    /// An error of another command, which may name its own next step.
    pub(super) fn of(cause: Cause, error: &CliError, next: &str) -> Self {
        let text = error.to_string();
        let (why, next) = text.rsplit_once("\n  next: ").unwrap_or((&text, next));
        Self::undecided(cause, why, next)
    }
}

/// No error may end in exit code 1, which accuses the service.
impl<E: Into<CliError>> From<E> for Stop {
    fn from(error: E) -> Self {
        let error = error.into();
        match error.exit_code() {
            2 => Self::Usage(Box::new(error)),
            _ => Self::of(Cause::Error, &error, "remove the cause, and audit again"),
        }
    }
}

impl From<Objection> for Stop {
    fn from(objection: Objection) -> Self {
        let why = objection.to_string();
        let (kind, sequence, index, request) = match objection {
            Objection::Fork { sequence } => (Kind::Fork, sequence, None, None),
            Objection::Misjudged {
                sequence,
                index,
                request,
                ..
            } => (Kind::Judgement, sequence, index, request),
            Objection::Migrated { .. } => {
                let next = "compare the replicas' ledgers with `byz audit`, without --replay";
                return Self::undecided(Cause::Migrated, why, next);
            }
            Objection::Ledger(error) => return error.into(),
            _ => return invalid(why),
        };
        Self::Wrong(Box::new(Finding {
            kind,
            sequence: sequence.0,
            index,
            call: None,
            request: request.as_deref().map(request_line),
            detail: Some(why),
            differences: Vec::new(),
        }))
    }
}

/// What a source says without a quorum's signature proves nothing against the service.
pub(super) fn invalid(why: impl Into<String>) -> Stop {
    let next = "check that the membership is the one that this service was created with; then \
                audit another gateway or replica";
    Stop::undecided(Cause::InvalidLedger, why, next)
}

pub(super) fn pruned(first: u64) -> Stop {
    let why = format!("the requests before sequence {first} were pruned and cannot be replayed");
    let next = "add --archive DIR, or audit a backup that has them; a service with a public ledger prunes nothing";
    Stop::undecided(Cause::Pruned, why, next)
}

pub(super) fn request_line(request: &Request) -> String {
    let line = format!("{} {}", request.method, request.target);
    let dots = if line.len() > SHOWN { "…" } else { "" };
    format!("{line:.SHOWN$}{dots}")
}

pub(super) fn is_equal(answer: &Result<Answer, String>, certified: &Answer) -> bool {
    answer.as_ref().is_ok_and(|it| it.leaf == certified.leaf)
}
