//! Lets a command that runs an app on its own clean up when a signal ends it.

use std::process::ExitCode;

use byzantine_cli_base::output::hangup::Hangup;
use tokio::signal::unix::{SignalKind, signal};

/// The result of `work`, or the exit code that a shell reports for the signal that came first.
///
/// A signal drops `work`, which ends its apps and then removes its temporary directories.
pub async fn interruptible<T>(work: impl Future<Output = T>) -> Result<T, ExitCode> {
    tokio::select! {
        biased;
        Some(code) = caught(SignalKind::interrupt()) => Err(code),
        Some(code) = caught(SignalKind::terminate()) => Err(code),
        Some(code) = hung_up() => Err(code),
        ended = work => Ok(ended),
    }
}

async fn caught(kind: SignalKind) -> Option<ExitCode> {
    signal(kind).ok()?.recv().await?;
    exit_code(kind)
}

async fn hung_up() -> Option<ExitCode> {
    Hangup::catch().ok()?.next().await;
    exit_code(SignalKind::hangup())
}

fn exit_code(kind: SignalKind) -> Option<ExitCode> {
    let code = u8::try_from(128 + kind.as_raw_value()).ok()?;
    Some(ExitCode::from(code))
}
