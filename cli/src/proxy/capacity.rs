//! How much the proxy serves at a time. Whatever exceeds a limit waits; nothing is refused.

use nix::sys::resource::{Resource, getrlimit, setrlimit};

/// The most connections of clients, busy or idle.
const CONNECTIONS: usize = 8192;

/// The most requests in progress. Each holds its bodies in memory and one connection to a gateway.
pub(super) const REQUESTS: usize = 256;

/// File descriptors for the listener, the runtime and the checkpoint file.
const RESERVED: usize = 32;

/// Raises the limit of open files, and returns how many connections of clients it has room for.
pub(super) fn connections(gateways: usize) -> usize {
    let (soft, hard) = getrlimit(Resource::RLIMIT_NOFILE).unwrap_or((1024, 1024));
    let files = setrlimit(Resource::RLIMIT_NOFILE, hard, hard).map_or(soft, |()| hard);
    let files = usize::try_from(files).unwrap_or(usize::MAX);
    let free = files.saturating_sub(RESERVED + gateways * REQUESTS);
    free.clamp(REQUESTS, CONNECTIONS)
}
