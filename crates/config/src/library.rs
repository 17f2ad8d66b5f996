//! Rule 105: which version of the preloaded library and the launcher an app version has.

use byzantine_behavior::{LibraryVersion, Version};
use byzantine_proof::{Configuration, Handover};

use crate::operation::Operation;
use crate::seal::Seal;

/// The library of the app version with this label, in a service that was `created` with that one.
pub fn library_of(label: &str, created: LibraryVersion) -> LibraryVersion {
    let stated = Seal::of_label(label).and_then(|it| it.library());
    stated.unwrap_or(created)
}

/// The library of the version with this name or label, if it follows the one of `current`, which has
/// the `serving` library.
///
/// A replay must find what the first run found, so only a snapshot allows another library. A purge
/// keeps its own too: it has no trial, and nothing that the app does may delay an erasure.
pub fn next_library(
    current: &Configuration,
    serving: LibraryVersion,
    name: &str,
    handover: Handover,
) -> LibraryVersion {
    let latest = Version::of(current.http().behavior).library;
    let is_purge = Operation::of_label(name) == Some(Operation::Purge);
    if handover == Handover::Snapshot && !is_purge && Seal::can_state(latest) {
        serving.max(latest)
    } else {
        serving
    }
}
