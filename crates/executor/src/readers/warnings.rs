//! What `byz status` says about readers.

use byzantine_determinism::reader::{UNWATCHED, UNWATCHED_ADVICE};
use byzantine_status::Cause;

pub(super) const OUTVOTED: &str = "This replica's readers are still outvoted after they were replaced, so their \
    responses may depend on their memory. Next: see the differences in `byz status`, and remove the cache \
    or the random numbers that the app keeps in memory, or exclude that path in readOnlyPaths.";

pub(super) fn stale(call: &str) -> String {
    format!(
        "A new reader and an older one gave different responses to {call}, so a stale response may \
         have been certified. Next: remove the cache or the random numbers that the app keeps for it \
         in memory or in temporary files, or exclude its path in readOnlyPaths."
    )
}

/// `why` is what a reader does instead of starting.
pub(super) fn unready(is_any_ready: bool, why: &str) -> String {
    let effect = if is_any_ready {
        "Not all readers run"
    } else {
        &Cause::NoReader.to_string()
    };
    format!(
        "{effect}: a reader {why}. Next: see the reader's log, in readers/0/app.log of the replica's \
         directory or with `kubectl logs POD -c reader-0`. The app must start on read-only files, \
         beside its main process; if it cannot, turn the readers off."
    )
}

pub(super) fn unwatched() -> String {
    format!("Readers are not isolated: {UNWATCHED}. Next: {UNWATCHED_ADVICE}.")
}

/// A reader has tried to use a socket or a named pipe that is not its own.
pub(super) fn foreign(address: &str, is_blocked: bool) -> String {
    if is_blocked {
        return format!(
            "A reader was refused the use of {address}, because a GET could change the state \
             through it. Next: exclude the paths that need it in readOnlyPaths. If the app needs it \
             to start, as with a database server, turn the readers off."
        );
    }
    format!(
        "A reader has used {address}, which this service's behavior version allows. If a GET writes \
         through it, replays lack that change. Next: if it belongs to a server that holds state, run \
         `byz snapshot` and then turn the readers off. Otherwise exclude the paths that need it in \
         readOnlyPaths."
    )
}
