//! How a call to the app can fail, and what that says about whether it ran.
//!
//! A failure is the call's response only if the bytes that the app wrote decide it. If timing has a
//! part in it, the answer is lost.

use std::error::Error;
use std::io;

use byzantine_base::telemetry::detail::Detail;
use byzantine_consensus::Sequence;
use byzantine_status::Cause;
use byzantine_store::ledger::LedgerError;

use super::stream::CutOff;

/// Why there is no response.
#[derive(Debug, thiserror::Error)]
pub(crate) enum CallFailure {
    /// Nothing listens at the app's address, so nothing was executed.
    #[error("{}: {source}", Cause::NotListening { address: address.clone() })]
    Unreachable { address: String, source: io::Error },
    /// The app was started anew before anything was sent.
    #[error("the app was restarted")]
    InstanceChanged,
    /// The app closed the connection before anything was sent.
    #[error("the app closed the connection: {0}")]
    NotSent(#[source] hyper::Error),
    /// The connection broke behind the request: it may have been executed.
    #[error("the connection to the app broke before the response was complete: {0}")]
    Broken(#[source] hyper::Error),
    /// What came back is no HTTP response that could be read: it was executed.
    #[error("the app's response is not valid HTTP: {0}")]
    Unreadable(#[source] hyper::Error),
    /// The connection ended without a complete response, and the app still runs: it was executed.
    #[error("the app closed the connection without a complete response")]
    Dropped,
    /// The app began a response, reset the connection and still runs: it was executed. A reset discards
    /// what has not arrived yet, so another replica may have got the whole response.
    #[error("{CutOff}")]
    Cut(#[source] hyper::Error),
    /// The connection had carried an earlier call, and ended or gave invalid bytes: it may have been
    /// executed.
    #[error("the call failed on a reused connection")]
    OnReuse,
    /// The app did not wait for the outcome of an outcall, or this replica cannot know that outcome:
    /// it may have been executed in part.
    #[error("the app did not get the outcome of an outcall")]
    WithoutOutcome,
    /// No timer of the app will fire again. The call may have been executed in part.
    #[error("the process `byz-timers`, which fires the app's timers, has ended or hangs")]
    WithoutTimers,
    /// A worker of an app with readers has died within a transaction, which no reader can roll back.
    #[error("a process of the app ended within a transaction, and left {}", byzantine_status::inert(&.0.to_string_lossy()))]
    Unfinished(std::path::PathBuf),
    /// The response is an event stream without an end, which was closed: it was executed.
    #[error("the app responded with an event stream")]
    EventStream,
    /// The response is an event stream that had not ended in time, and was closed: it was executed.
    #[error("the app's event stream did not end within app.timeout")]
    SlowStream,
    /// The response is large and this replica's disk did not take it: it was executed.
    #[error("cannot store the app's large response; free disk space: {0}")]
    Unstored(#[source] io::Error),
    /// `app.timeout` passed, and the app still works on it.
    #[error("the app takes longer than app.timeout")]
    Late,
    /// Nobody waits for it any more: it may still be executed.
    #[error("the app did not respond in time")]
    TimedOut,
    /// The app responds to nothing any more, and must be restarted.
    #[error("the app hangs")]
    Hung,
    /// This replica's disk failed while the body was sent. That says nothing about the call.
    #[error("cannot read the request's body: {0}")]
    BodyUnreadable(#[source] hyper::Error),
}

impl CallFailure {
    /// The failure of an exchange that had begun.
    pub(crate) fn of(error: hyper::Error) -> Self {
        if error.is_parse() || error.is_parse_too_large() || error.is_parse_status() {
            Self::Unreadable(error)
        } else if error.is_user() && error.source().is_some_and(<dyn Error>::is::<io::Error>) {
            Self::BodyUnreadable(error)
        } else if CutOff::has_caused(&error) {
            Self::Cut(error)
        } else {
            Self::Broken(error)
        }
    }

    /// Its words, and its cause if programs act on it.
    pub(crate) fn detail(&self) -> Detail {
        let Self::Unreachable { address, .. } = self else {
            return self.to_string().into();
        };
        let address = address.clone();
        Detail::from(Cause::NotListening { address }).within(|_| self.to_string())
    }

    /// Whether the app is done with the call, so that the failure is its result.
    pub(crate) fn is_final(&self) -> bool {
        self.is_lost_answer()
            || matches!(
                self,
                Self::Unreadable(_) | Self::Dropped | Self::EventStream | Self::Unstored(_)
            )
    }

    /// Whether the app has responded, and only timing has kept the whole response from this replica.
    /// The app goes on, and nothing is concluded about its state.
    pub(crate) const fn is_lost_answer(&self) -> bool {
        matches!(self, Self::Cut(_) | Self::SlowStream)
    }

    /// Whether it says nothing about the call, so that it uses up none of its attempts.
    pub(crate) fn is_blameless(&self) -> bool {
        !self.may_have_run() || matches!(self, Self::BodyUnreadable(_)) || self.needs_rebuild()
    }

    /// Whether the app's state is unknown, for a reason that the call has no part in.
    pub(crate) const fn needs_rebuild(&self) -> bool {
        matches!(
            self,
            Self::OnReuse | Self::WithoutOutcome | Self::WithoutTimers
        )
    }

    /// Whether the app may have executed the call.
    pub(crate) fn may_have_run(&self) -> bool {
        !matches!(
            self,
            Self::Unreachable { .. } | Self::InstanceChanged | Self::NotSent(_)
        )
    }
}

/// Why an app could not be brought up to date.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ReplayError {
    #[error(transparent)]
    Call(#[from] CallFailure),
    #[error("the ledger could not be read: {0}")]
    History(#[from] LedgerError),
    #[error("the ledger does not have call {0}")]
    MissingCall(u64),
    /// The peers may have pruned it, and then have a snapshot in its place.
    #[error("a body of batch {0} cannot be read")]
    MissingBody(Sequence),
    /// The app may have executed this write before the replay began.
    #[error("call {0} is void, and the app may have executed it")]
    VoidWrite(u64),
    #[error("the next replay omits other failed writes")]
    FailedWrites,
    /// A replayed write gave another response than the certified one.
    #[error("{0}")]
    Mismatch(Detail),
}
