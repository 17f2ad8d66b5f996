//! What a `byz run` is doing in its data directory, as other commands can see it.

use std::fs::{File, TryLockError};
use std::path::Path;

use byzantine_cli_base::files::paths::{LOCK_FILE, NEXT_VERSION_FILE};

/// Whether a `byz run` holds this data directory, or a sidecar this ledger directory.
pub(crate) fn is_running(directory: &Path) -> bool {
    let lock = File::open(directory.join(LOCK_FILE));
    lock.is_ok_and(|lock| matches!(lock.try_lock_shared(), Err(TryLockError::WouldBlock)))
}

/// Whether certainly no sidecar uses this ledger directory, so that whatever responds on its ports
/// is another service. Ask only after a response: a sidecar cannot start during the check.
pub(crate) fn has_no_sidecar(ledger: &Path) -> bool {
    File::open(ledger.join(LOCK_FILE)).is_ok_and(|lock| lock.try_lock_shared().is_ok())
}

/// Whether the run in `directory` has a switch to make.
pub(crate) fn is_switching(directory: &Path) -> bool {
    directory.join(NEXT_VERSION_FILE).exists()
}
