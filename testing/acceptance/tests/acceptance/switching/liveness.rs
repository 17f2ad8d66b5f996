//! The app container's liveness probe: kills an app whose sidecar asks for a restart.

use std::path::PathBuf;
use std::time::Duration;

use byzantine_harness::exchange::Http;
use byzantine_harness::group::in_file;
use nix::sys::signal::{Signal, kill};
use tokio::task::JoinHandle;

const PERIOD: Duration = Duration::from_millis(500);

/// Failures in a row for one process. Until the sidecar notices a new process, it still reports on
/// the previous one.
const FAILURE_THRESHOLD: u32 = 4;

/// Probes until it is dropped.
pub(super) struct Liveness(JoinHandle<()>);

impl Liveness {
    pub(super) fn start(url: String, pid_file: PathBuf) -> Self {
        Self(tokio::spawn(async move {
            let (mut process, mut failures) = (None, 0);
            loop {
                tokio::time::sleep(PERIOD).await;
                let response = Http::default().get(&url, PERIOD).await;
                let previous = std::mem::replace(&mut process, in_file(&pid_file));
                let failed = response.is_ok_and(|it| it.status == 503) && process == previous;
                failures = if failed { failures + 1 } else { 0 };
                if let Some(process) = process.filter(|_| failures == FAILURE_THRESHOLD) {
                    // It may have exited just now.
                    let _ = kill(process, Signal::SIGKILL);
                }
            }
        }))
    }
}

impl Drop for Liveness {
    fn drop(&mut self) {
        self.0.abort();
    }
}
