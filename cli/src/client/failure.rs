//! Why an attempt, or a whole call, has no verified response.

use std::fmt::{self, Display};
use std::path::Path;
use std::time::Duration;

use byzantine_cli_base::files::spool::SpoolError;
use byzantine_proof::{Origin, VerifyError};
use http::{StatusCode, Uri};

use super::refusal::Refusal;
use crate::client::http_client::TransferError;

/// Why one attempt at one gateway failed.
#[derive(Default)]
#[allow(clippy::struct_excessive_bools, reason = "they are independent facts")]
pub(super) struct Failure {
    pub(super) why: String,
    /// A response came, and it is not what it claims to be.
    pub(super) unverified: bool,
    /// The status of a response that has no proof, and is no error of the gateway's own.
    pub(super) unproven: Option<StatusCode>,
    /// What the gateway asked to wait.
    pub(super) pause: Duration,
    /// The gateway says that the service is paused for an app switch.
    pub(super) paused: bool,
    /// The gateway says that it has pruned the page that was asked for.
    pub(super) gone: bool,
    /// The request did not reach the gateway.
    pub(super) unsent: bool,
    /// A standby has sent the request too, so it may have run whatever this gateway says.
    pub(super) copied: bool,
    pub(super) refusal: Option<Box<Refusal>>,
    /// The origin of a proof that is not for the policy's.
    pub(super) foreign_origin: Option<Origin>,
    /// The next step, where repeating the request with its key cannot help.
    pub(super) advice: Option<&'static str>,
    /// A failure of this machine, which another gateway would not avoid.
    pub(super) local: Option<Box<SpoolError>>,
}

impl Failure {
    pub(super) fn unanswered(why: impl Display) -> Self {
        Self {
            why: why.to_string(),
            ..Self::default()
        }
    }

    /// Whether a wrong policy or request would explain it.
    pub(super) fn may_be_ours(&self) -> bool {
        self.unverified || self.refusal.is_some()
    }

    pub(super) fn unverified(why: impl Display) -> Self {
        Self {
            unverified: true,
            ..Self::unanswered(why)
        }
    }

    pub(super) fn without_proof(status: StatusCode) -> Self {
        let why = format_args!("E_NO_PROOF: the response has status {status} and no proof");
        Self {
            unproven: Some(status),
            ..Self::unverified(why)
        }
    }
}

/// How to accept that a service has gone back in time, which these files contradict.
pub(super) fn after_restore(files: &[Option<&Path>]) -> String {
    let files: Vec<_> = files
        .iter()
        .flatten()
        .map(|it| it.to_string_lossy())
        .collect();
    let delete = (!files.is_empty()).then(|| format!("delete {}, and ", files.join(" and ")));
    format!(
        "only if the operator confirms a restore from a backup: {}start byz again",
        delete.unwrap_or_default()
    )
}

impl From<VerifyError> for Failure {
    fn from(error: VerifyError) -> Self {
        // A call has one next step, however many attempts failed.
        let lines = [
            Some(format!("{}: {}", error.name(), error.meaning())),
            error.certified().map(|it| format!("certified: {it}")),
            error.received().map(|it| format!("received:  {it}")),
        ];
        let lines: Vec<String> = lines.into_iter().flatten().collect();
        let failure = Self::unverified(lines.join("\n  "));
        let lasting = matches!(
            error,
            VerifyError::Rollback { .. } | VerifyError::Stale { .. } | VerifyError::Ended { .. }
        );
        let advice = lasting.then(|| error.next_step());
        let foreign_origin = match error {
            VerifyError::Origin { proof, .. } => Some(proof),
            _ => None,
        };
        Self {
            foreign_origin,
            advice,
            ..failure
        }
    }
}

impl From<SpoolError> for Failure {
    fn from(error: SpoolError) -> Self {
        let local = Some(Box::new(error));
        Self {
            local,
            ..Self::default()
        }
    }
}

impl From<TransferError> for Failure {
    fn from(error: TransferError) -> Self {
        match error {
            TransferError::Transport(error) => Self {
                unsent: error.is_unsent(),
                ..Self::unanswered(error)
            },
            TransferError::Spool(error) => error.into(),
        }
    }
}

/// A call without a verified response.
pub(crate) struct CallFailure {
    /// How each gateway failed in the last round.
    pub(super) failures: Vec<(Uri, Failure)>,
    /// The refusal that the gateways agree on; it is not verified.
    pub(crate) refusal: Option<Refusal>,
    /// The failure of this machine that ended the call.
    pub(crate) local: Option<SpoolError>,
}

impl From<SpoolError> for CallFailure {
    fn from(error: SpoolError) -> Self {
        Self {
            failures: Vec::new(),
            refusal: None,
            local: Some(error),
        }
    }
}

impl CallFailure {
    /// The next step, where repeating the request with its key cannot help.
    pub(crate) fn advice(&self) -> Option<&'static str> {
        self.failures.iter().find_map(|(_, it)| it.advice)
    }

    /// Whether all gateways say that the service is paused.
    pub(crate) fn is_paused(&self) -> bool {
        !self.failures.is_empty() && self.failures.iter().all(|(_, it)| it.paused)
    }

    /// Whether a response came that is not what it claims to be.
    pub(crate) fn is_unverified(&self) -> bool {
        self.failures.iter().any(|(_, it)| it.unverified)
    }

    /// Whether responses came, and all look like those of an unordered path.
    pub(crate) fn is_unproven(&self) -> bool {
        self.all_lack_proof(|status| !is_proxy_error(status))
    }

    /// Whether responses came, and all look like the error page of a proxy in front of a gateway.
    pub(crate) fn is_from_proxy(&self) -> bool {
        self.all_lack_proof(is_proxy_error)
    }

    fn all_lack_proof(&self, has_status: fn(StatusCode) -> bool) -> bool {
        let mut unverified = self.failures.iter().filter(|(_, it)| it.unverified);
        self.is_unverified() && unverified.all(|(_, it)| it.unproven.is_some_and(has_status))
    }

    /// The origin of the proofs, if all that came are for one other than the policy's.
    pub(crate) fn foreign_origin(&self) -> Option<&Origin> {
        let unverified = self.failures.iter().filter(|(_, it)| it.unverified);
        let mut origins = unverified.map(|(_, it)| it.foreign_origin.as_ref());
        let first = origins.next()??;
        origins.all(|it| it == Some(first)).then_some(first)
    }
}

fn is_proxy_error(status: StatusCode) -> bool {
    status.is_server_error() || matches!(status.as_u16(), 408 | 429)
}

/// Each reason once, after the gateways that it applies to.
impl Display for CallFailure {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(error) = &self.local {
            return error.fmt(formatter);
        }
        let mut reasons: Vec<(String, &str)> = Vec::new();
        for (gateway, failure) in &self.failures {
            match reasons.iter_mut().find(|(_, why)| *why == failure.why) {
                Some((gateways, _)) => *gateways = format!("{gateways}, {gateway}"),
                None => reasons.push((gateway.to_string(), &failure.why)),
            }
        }
        let lines = reasons
            .iter()
            .map(|(gateways, why)| format!("{gateways}: {why}"));
        formatter.write_str(&lines.collect::<Vec<_>>().join("\n  "))
    }
}
