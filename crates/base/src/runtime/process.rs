//! What a sidecar asks of the system for itself: descriptors enough, and files of its own.

use nix::sys::resource::{Resource, getrlimit, setrlimit};
use nix::sys::stat::{Mode, umask};

use crate::config::limits::{REQUEST_OVERHEAD, STREAMED_BYTES};

/// Descriptors that clients' connections leave free: a process with none can neither write nor reach
/// app and peers. Administration (64), peers (64 handshakes and 44 links), app (16), journal,
/// ledger and logs (20) use 208 at most.
const RESERVED: u64 = 256;

/// To be called once, before any file is made.
pub fn prepare() {
    // Journal and ledger hold clients' tokens and all that they were told.
    umask(Mode::S_IRWXG | Mode::S_IRWXO);
    // Systems give fewer at first for the sake of old programs.
    let raised = getrlimit(Resource::RLIMIT_NOFILE)
        .and_then(|(_, hard)| setrlimit(Resource::RLIMIT_NOFILE, hard, hard));
    if let Err(error) = raised {
        tracing::warn!(%error, "cannot raise the open-files limit; fewer clients will be served");
    }
}

/// How many connections of clients there may be, `most` if possible.
pub fn connections_for_clients(most: usize) -> usize {
    // Unreadable limits are those of a small system.
    let (soft, _) = getrlimit(Resource::RLIMIT_NOFILE).unwrap_or((1024, 1024));
    let free = usize::try_from(soft.saturating_sub(RESERVED)).unwrap_or(usize::MAX);
    // A request on an unordered path has a second connection, to the app.
    let to_app = (STREAMED_BYTES / REQUEST_OVERHEAD).min(free / 3);
    let connections = (free - to_app).clamp(1, most);
    if connections < most {
        tracing::info!(
            open_files = soft,
            connections,
            "the open-files limit restricts client connections; raise it to serve more"
        );
    }
    connections
}
