//! The end of the terminal.

use std::io;

#[cfg(unix)]
use tokio::signal::unix::{Signal, SignalKind, signal};
#[cfg(windows)]
use tokio::signal::windows::{CtrlClose as Signal, ctrl_close};

/// Catches SIGHUP unless the process ignores it, as under `nohup`: a handler would undo that.
pub struct Hangup(Option<Signal>);

impl Hangup {
    /// Starts to listen for `SIGHUP`, unless the signal is ignored, as under `nohup`.
    #[cfg(unix)]
    pub fn catch() -> io::Result<Self> {
        let kind = SignalKind::hangup();
        let caught = (!is_ignored(kind)).then(|| signal(kind));
        caught.transpose().map(Self)
    }

    #[cfg(windows)]
    pub(crate) fn catch() -> io::Result<Self> {
        ctrl_close().map(Some).map(Self)
    }

    /// Waits until the terminal closes, or for ever if that is ignored.
    pub async fn next(&mut self) {
        match &mut self.0 {
            Some(signal) => signal.recv().await.unwrap_or_default(),
            None => std::future::pending().await,
        }
    }
}

/// Only Linux tells which signals a process ignores.
#[cfg(unix)]
pub fn is_ignored(kind: SignalKind) -> bool {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let mask = status.lines().find_map(|it| it.strip_prefix("SigIgn:"));
    let mask = mask.and_then(|it| u64::from_str_radix(it.trim(), 16).ok());
    mask.is_some_and(|it| (it >> (kind.as_raw_value() - 1)) & 1 == 1)
}
