//! Waits for the work that an app with agreed timing does after its start, or after a response.

use std::os::unix::fs::FileTypeExt as _;
use std::path::Path;
use std::time::Duration;

use byzantine_base::runtime::unix_socket;
use tokio::io::AsyncReadExt as _;

/// How a wait for an app has ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Idleness {
    /// It is idle, or has no agreed timing.
    Idle,
    /// It was not idle in time.
    Busy,
    /// Its watcher has ended, usually with the app.
    Unknown,
}

/// Whether the app that uses `page` was started with agreed timing.
pub(crate) fn has_watcher(page: &Path) -> bool {
    // The app can write to this directory, so a link is not followed.
    let socket = byzantine_determinism::idle_socket(page).symlink_metadata();
    socket.is_ok_and(|it| it.file_type().is_socket())
}

/// Waits until the app that uses `page` is idle, for at most `limit`.
pub(crate) async fn wait_until_idle(page: &Path, limit: Duration) -> Idleness {
    if !has_watcher(page) {
        return Idleness::Idle;
    }
    let socket = byzantine_determinism::idle_socket(page);
    let idle = async { unix_socket::connect(&socket).await?.read_u8().await };
    match tokio::time::timeout(limit, idle).await {
        Ok(Ok(_)) => Idleness::Idle,
        Ok(Err(_)) => Idleness::Unknown,
        Err(_) => Idleness::Busy,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SHORT: Duration = Duration::from_millis(50);

    #[tokio::test]
    async fn only_a_watcher_that_stays_silent_means_a_busy_app() {
        let directory = tempfile::tempdir().unwrap();
        let page = directory.path().join("page");
        assert_eq!(wait_until_idle(&page, SHORT).await, Idleness::Idle);
        let watcher = unix_socket::listen(&byzantine_determinism::idle_socket(&page)).unwrap();
        assert_eq!(wait_until_idle(&page, SHORT).await, Idleness::Busy);
        drop(watcher);
        let long = Duration::from_mins(5);
        assert_eq!(wait_until_idle(&page, long).await, Idleness::Unknown);
    }
}
