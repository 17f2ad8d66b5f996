//! What keeps a replica from serving, as data. Programs decide by it, and people read its text.

use std::fmt;

use serde::{Deserialize, Serialize};

/// The status detail of a `Memory` app that was outvoted. Its other restarts have other details.
pub const OUTVOTED_IN_MEMORY: &str = "A response of this app differed from the one that the other \
                                      replicas agreed on. Restart the app: it is rebuilt by replay.";

const OPPOSED: &str = "Other replicas gave another response than this app. It keeps serving, and is \
                       repaired if that is safe.";

const ONLY_HTTP2: &str = "The app speaks only HTTP/2, as gRPC servers do, but replicas call it with \
    HTTP/1.1, so every request fails. Enable HTTP/1.1 in the app, or put a translating proxy in front \
    of it.";
const BLOCKED: &str = "The app is blocked by a call that has exceeded app.timeout, so later requests \
    wait. It is restarted if that lasts; see its log for the cause.";
const AWAITS_RESTART_POINT: &str = "The app did not stop cleanly at a restart point. Requests wait \
    until the replicas agree to skip it, or a quorum has a snapshot of it. Check the app's log, and \
    start any replica that is down.";
const NO_REUSE: &str = "Each call now gets a new connection, until the next version of the app.";
const NO_READER: &str = "No reader runs, so this replica answers no read that is meant for one";

/// A fact about a replica on which `byz` or the operator acts. It displays as the sidecar's words.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "kebab-case")]
pub enum Cause {
    /// It has lost its votes, and abstains.
    VotesLost {
        /// It votes again once this sequence is certified. Absent until it has heard from the others.
        until: Option<u64>,
    },
    /// It is connected to fewer than a quorum of replicas.
    CutOff {
        /// How many it reaches, including itself.
        connected: usize,
        /// n.
        members: usize,
        /// q.
        quorum: usize,
    },
    /// It rejects new requests for lack of disk space.
    DiskFull,
    /// It rejects most writes for lack of space on the app's volume.
    AppVolumeFull,
    /// The app does not answer, and is not being brought up to date.
    AppDown,
    /// The app's port refuses connections.
    NotListening {
        /// Where the sidecar connects.
        address: String,
    },
    /// The app does not have its `healthPath` or `appliedPath`.
    PathNotFound,
    /// The app cannot be called with HTTP/1.1. Its replica may stay ready.
    OnlyHttp2,
    /// A late call holds up the app. Its replica stays ready.
    Blocked,
    /// A `Memory` app was outvoted, and must be restarted.
    Outvoted,
    /// The replica cannot read the body of the app's next request.
    AwaitsBody {
        /// That request.
        request: RequestPosition,
    },
    /// Requests wait at a restart point, because the app has failed to stop.
    AwaitsRestartPoint,
    /// The replay has stopped at a write that the app does not survive, and that can be voided.
    StoppedAtWrite {
        /// That write.
        request: RequestPosition,
        /// Whether it is a `Directory` app, whose files may hold the write.
        directory: bool,
    },
    /// f+1 replicas gave another response than this app. It keeps serving, and is repaired if that is safe.
    Opposed,
    /// None of the app's readers starts. The replica stays ready, and executes writes.
    NoReader,
    /// The app's server has sent bytes that belong to no response, so connections are no longer reused.
    /// The replica stays ready.
    StrayBytes {
        /// The request whose response they followed.
        request: RequestPosition,
    },
    /// The app's server has refused a request as malformed, as one does that has not discarded the body
    /// before it. So connections are no longer reused. The replica stays ready.
    UnreadBody {
        /// The request with that body.
        request: RequestPosition,
    },
    /// The app's server has closed a reused connection without notice, so connections are no longer
    /// reused. The replica stays ready.
    UnannouncedClose {
        /// The request that was to be sent on it next, or had been.
        request: RequestPosition,
    },
}

impl Cause {
    /// Whether the app has failed. One that is being brought up to date has not.
    pub const fn is_app_failure(&self) -> bool {
        match self {
            Self::AppDown | Self::OnlyHttp2 | Self::Blocked => true,
            // These concern the replica, or add to `AppDown` or to a flag of `AppStatus`.
            Self::VotesLost { .. }
            | Self::CutOff { .. }
            | Self::DiskFull
            | Self::AppVolumeFull
            | Self::NotListening { .. }
            | Self::PathNotFound
            | Self::Outvoted
            | Self::AwaitsBody { .. }
            | Self::AwaitsRestartPoint
            | Self::StoppedAtWrite { .. }
            | Self::Opposed
            | Self::NoReader
            | Self::StrayBytes { .. }
            | Self::UnreadBody { .. }
            | Self::UnannouncedClose { .. } => false,
        }
    }

    /// The write to void, if this is [`Self::StoppedAtWrite`].
    pub const fn stopped_write(&self) -> Option<RequestPosition> {
        match self {
            Self::StoppedAtWrite { request, .. } => Some(*request),
            _ => None,
        }
    }
}

impl fmt::Display for Cause {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let text = match self {
            Self::VotesLost { until } => &format!(
                "this replica lost its votes and abstains; {}, which takes a quorum of replicas \
                 that still vote; `byz status` says whether one is left",
                match until {
                    Some(sequence) =>
                        format!("it votes again once sequence {sequence} is certified"),
                    None => "it is waiting to hear from the others and catch up".to_owned(),
                }
            ),
            Self::CutOff {
                connected,
                members,
                quorum,
            } => &format!(
                "only {connected} of {members} replicas are connected, and {quorum} are needed to \
                 respond; start the others or repair the network"
            ),
            Self::DiskFull => {
                "the disk is nearly full, so new requests are rejected; free disk space"
            }
            Self::AppVolumeFull => {
                "the app's volume is nearly full, so most writes are rejected; delete data or \
                 enlarge the volume"
            }
            Self::AppDown => "the app does not answer",
            Self::NotListening { address } => &format!("nothing accepts connections at {address}"),
            Self::PathNotFound => "404 Not Found",
            Self::OnlyHttp2 => ONLY_HTTP2,
            Self::Blocked => BLOCKED,
            Self::Outvoted => OUTVOTED_IN_MEMORY,
            Self::AwaitsBody { request } => &format!(
                "Waiting for the body of request {request}, or a later snapshot, from the other \
                 replicas"
            ),
            Self::AwaitsRestartPoint => AWAITS_RESTART_POINT,
            Self::StoppedAtWrite { request, directory } => {
                &if *directory {
                    format!("No replay gets past the write `{request}`.")
                } else {
                    format!(
                        "If the app cannot be corrected, `byz void {request}` gives up this write."
                    )
                }
            }
            Self::Opposed => OPPOSED,
            Self::NoReader => NO_READER,
            Self::StrayBytes { request } => &format!(
                "The app sent bytes that are no valid response, after request {request}. {NO_REUSE}"
            ),
            Self::UnreadBody { request } => &format!(
                "The app seems to have left the body of request {request} unread, and refused the \
                 next. {NO_REUSE}"
            ),
            Self::UnannouncedClose { request } => &format!(
                "The app closed a reused connection without notice, at request {request}. {NO_REUSE}"
            ),
        };
        formatter.write_str(text)
    }
}

/// A request's place in the log. It displays as `SEQUENCE.INDEX`, which is safe to put into a command.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct RequestPosition {
    sequence: u64,
    index: u32,
}

impl RequestPosition {
    /// The request with this index in the batch of this sequence.
    pub const fn new(sequence: u64, index: u32) -> Self {
        Self { sequence, index }
    }
}

impl fmt::Display for RequestPosition {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}.{}", self.sequence, self.index)
    }
}
