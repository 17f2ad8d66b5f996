//! Agreed timing, with which an app does not see how fast its replica is. `library/common/idle.h` has the
//! app's side.

use std::path::{Path, PathBuf};

/// The variable that turns agreed timing on, if the app's environment sets it to `1`.
pub const AGREED_TIMING: &str = "BYZANTINE_AGREED_TIMING";

/// The Unix socket of the app that uses `page`, if it has agreed timing. A connection gets one byte
/// when the app is idle.
pub fn idle_socket(page: &Path) -> PathBuf {
    page.with_added_extension("idle")
}
