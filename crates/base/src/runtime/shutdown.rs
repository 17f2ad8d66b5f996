//! Signals: the first asks for a graceful stop, the second stops at once.

use std::path::Path;

use tokio::net::UnixListener;
use tokio::signal::unix::{Signal, SignalKind, signal};

use super::unix_socket;
use crate::error::SidecarError;

/// The exit code of a process that was stopped at once, as shells report SIGINT.
const STOPPED_AT_ONCE: i32 = 130;

/// SIGINT and SIGTERM of this process.
pub struct Signals {
    interrupt: Signal,
    terminate: Signal,
    /// The launcher connects when the app's container gets SIGTERM.
    notices: Option<UnixListener>,
}

impl Signals {
    /// Takes the signals over from now on.
    pub fn new() -> Result<Self, SidecarError> {
        let failed = |source| SidecarError::Thread { source };
        Ok(Self {
            interrupt: signal(SignalKind::interrupt()).map_err(failed)?,
            terminate: signal(SignalKind::terminate()).map_err(failed)?,
            notices: None,
        })
    }

    /// Also stops when the launcher with this control socket gets SIGTERM. The kubelet signals a
    /// sidecar only after the app has exited, and the launcher keeps the app until the sidecar has.
    pub fn follow_launcher(&mut self, control: &Path) {
        let mut path = control.as_os_str().to_owned();
        path.push(".stop");
        let listener = unix_socket::listen(path.as_ref()).inspect_err(|error| {
            let text =
                "cannot listen for the launcher's notice; the app will stop before the sidecar";
            tracing::warn!(%error, "{text}");
        });
        self.notices = listener.ok();
    }

    /// Resolves at the first signal; a second one then ends the process without ceremony.
    pub async fn first(mut self) {
        let notices = self.notices.take();
        let connection = async { notices?.accept().await.ok() };
        let (name, is_signaled) = tokio::select! {
            name = self.next() => (name, true),
            Some(_) = connection => ("the launcher's SIGTERM", false),
        };
        tracing::info!(
            signal = name,
            "stopping after all accepted requests are finished; signal again to stop at once"
        );
        tokio::spawn(async move {
            if !is_signaled {
                // The kubelet's own signal follows if the app's container exits first.
                self.next().await;
            }
            let name = self.next().await;
            tracing::warn!(signal = name, "stopping at once");
            std::process::exit(STOPPED_AT_ONCE);
        });
    }

    async fn next(&mut self) -> &'static str {
        tokio::select! {
            _ = self.interrupt.recv() => "SIGINT",
            _ = self.terminate.recv() => "SIGTERM",
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[tokio::test]
    async fn the_launchers_notice_asks_for_a_stop() {
        let directory = tempfile::tempdir().unwrap();
        let mut signals = Signals::new().unwrap();
        signals.follow_launcher(&directory.path().join("control.sock"));
        let mut stop = std::pin::pin!(signals.first());
        let early = tokio::time::timeout(Duration::ZERO, &mut stop).await;
        assert!(early.is_err());
        let notice = directory.path().join("control.sock.stop");
        drop(unix_socket::connect(&notice).await.unwrap());
        stop.await;
    }
}
