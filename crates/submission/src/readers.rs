//! What the driver and the executor share about readers: their calls, their sockets, and when one was
//! outvoted.

use byzantine_config::ReaderPaths;
use byzantine_consensus::{ExecutionItem, Judgement, Sequence};
use byzantine_status::AdoptionDelay;
use tokio::sync::watch;

/// The driver's end.
#[derive(Clone)]
pub struct ReaderPort {
    /// Selects the requests that readers may answer.
    pub paths: ReaderPaths,
    /// The last sequence in which only the answers of readers were not the certified ones.
    pub outvoted: watch::Sender<Option<Sequence>>,
    /// Publishes which sockets the readers have used.
    pub sockets: watch::Sender<ReaderSockets>,
}

/// Which sockets the readers have used since this process started, while none is refused.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum ReaderSockets {
    /// They have served no call, and may connect only for one.
    #[default]
    Untried,
    /// None is known to have used another's.
    Own,
    /// A reader has used a socket of another process.
    Foreign,
}

impl ReaderSockets {
    /// Rule 56: why a version that refuses foreign sockets is not adopted.
    pub const fn delay(self) -> Option<AdoptionDelay> {
        match self {
            Self::Untried => Some(AdoptionDelay::ReadersUntried),
            Self::Own => None,
            Self::Foreign => Some(AdoptionDelay::ReaderSockets),
        }
    }
}

/// Whether a call runs on a reader. That follows from the log and the version alone, so a replay
/// knows which calls the main process has seen. A scheduled job is meant to write, whatever its method.
pub fn is_for_reader(paths: &ReaderPaths, item: &ExecutionItem) -> bool {
    let request = &item.request;
    matches!(item.judgement, Judgement::Call(_))
        && paths.covers(&request.method, &request.target)
        && request.tick().is_none()
}
