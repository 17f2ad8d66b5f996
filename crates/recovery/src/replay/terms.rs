//! What a [`Planner`](super::Planner) is told, and what it decides. Calls are named by their ordinals.

use std::time::Duration;

use crate::Position;

/// A call of the log.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct Call {
    pub(super) ordinal: u64,
    pub(super) position: Position,
    pub(super) kind: Kind,
    pub(super) certified: Certified,
    /// Whether an earlier release would have replayed it although it had failed, without noticing.
    pub(super) was_never_compared: bool,
}

impl Call {
    /// The call with this ordinal.
    pub const fn new(ordinal: u64, position: Position, kind: Kind, certified: Certified) -> Self {
        Self {
            ordinal,
            position,
            kind,
            certified,
            was_never_compared: false,
        }
    }

    /// Returns this call as one that the replays of an earlier release may have sent.
    #[must_use]
    pub const fn of_earlier_release(mut self) -> Self {
        self.was_never_compared = matches!(self.certified, Certified::Broken);
        self
    }

    /// Returns this call as a read, so that its response is judged as that of a read.
    #[must_use]
    pub const fn as_read(mut self) -> Self {
        self.kind = Kind::Read;
        self
    }

    /// Whether it is a write on which the app is known to have failed.
    pub const fn is_failed_write(&self) -> bool {
        matches!(self.kind, Kind::Write) && self.certified.has_failed()
    }

    pub(super) const fn has_response(&self) -> bool {
        matches!(self.certified, Certified::Success | Certified::Failure)
    }
}

/// What a call is for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Kind {
    /// It has a safe method.
    Read,
    /// It is meant to change the app's state.
    Write,
    /// It is meant for the sidecars.
    Vote,
    /// A quorum has voided it.
    Void,
}

/// What the log says about the response to a call.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Certified {
    /// Nothing yet.
    Pending,
    /// A response of the app below 500.
    Success,
    /// A 5xx of the app.
    Failure,
    /// A 502 which says that the app has failed, and has no response to compare: the app has dropped
    /// the connection or given a 502 itself, or its error pages have differed.
    Broken,
    /// Another 502. The app has often executed such a call.
    Unknown,
    /// Neither a response of the app nor a 5xx.
    Other,
}

impl Certified {
    /// Whether the app is known to have failed on the call.
    pub(super) const fn has_failed(self) -> bool {
        matches!(self, Self::Failure | Self::Broken)
    }
}

/// What a replay does with a call.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Step {
    /// The app gets it.
    Send,
    /// The replay goes on without it.
    Skip(Reason),
    /// The replay ends, and the app must not serve.
    Stop(Harm, Remedy),
}

/// Why a call is not sent.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Reason {
    /// It is a vote, or void.
    Agreed,
    /// The app does not survive it.
    Harmful,
    /// The app does not survive a write that a client may rely on, which must be reported. Never
    /// when strict.
    Lost(Harm),
    /// It had failed, and would now take effect.
    Failed,
    /// It got a 502, other replicas have skipped it, and a replay with it has differed.
    Trial,
}

/// How the app does not survive a call.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Harm {
    /// It closed the connection, exited or hung each time.
    NoResponse,
    /// It exited or hung after its response each time.
    EndsAfterResponse,
    /// The call was given up before this replay came to it.
    Earlier,
    /// Too many replays in a row have failed, at this call or at others.
    Untraced,
}

/// What a replayed call got in place of its certified response.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Difference {
    /// A response below 500.
    Success,
    /// A 5xx, or another response than the member's own where none is certified yet. Either may pass.
    Failure,
    /// Any response, where the certified one may have depended on a void write.
    Excused,
    /// A refusal of the sidecar.
    Refused,
}

/// What can help after a replay has stopped.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Remedy {
    /// Skipping other failed writes. The difference alone would only be reported.
    Retry,
    /// Another state: every one that has reached this call is wrong.
    Repair(u64),
    /// A corrected app, or else voiding the write.
    Void,
    /// Only a corrected app.
    Correction,
}

/// How an instance of the app ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum End {
    /// Its process is gone.
    Exit,
    /// It responds to nothing.
    Hang,
}

/// What has happened to the app.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Event {
    /// Another state is being built.
    Rebuilding,
    /// A replay begins.
    Replaying,
    /// It lacks no call.
    UpToDate,
    /// It dropped this call's connection, exited or hung before its response.
    Failed(u64),
    /// It is not to be sent this call again.
    Abandoned(u64),
    /// Its state goes past this abandoned call outside a replay.
    Passed(u64),
    /// A `Durable` app has stored this call, even if it never responded.
    Stored(u64),
    /// This skipped write is certified, and nobody was told that it took effect.
    Unacknowledged(u64),
    /// The previous instance dropped this call's connection last.
    Dropped(u64),
    /// It has survived a pause of this length.
    Survived(Duration),
    /// The instance has ended by itself.
    Ended(End),
    /// The instance was stopped on purpose.
    Stopped,
    /// The write that stopped the last replay is void.
    Unblocked,
    /// The next rebuild skips this write on trial.
    Trial(u64),
    /// Its state differs from that of the others, who may have executed a skipped call.
    Diverged {
        /// A state with no later call than this one may still be used.
        kept: u64,
    },
}
