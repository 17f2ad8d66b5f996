//! Requests to stop, on any platform.

use std::io;
use std::sync::OnceLock;

use byzantine_cli_base::output;
use byzantine_cli_base::output::hangup::Hangup;
#[cfg(unix)]
use tokio::signal::unix::{Signal, SignalKind, signal};
#[cfg(windows)]
use tokio::signal::windows::{CtrlBreak, CtrlC, ctrl_break, ctrl_c};

use crate::error::CliError;
use crate::kubernetes::kubectl;

/// The exit codes that shells report for SIGINT and SIGTERM.
pub(crate) const INTERRUPTED: i32 = 130;
const TERMINATED: i32 = 143;

/// What a stop request prints before it ends the process.
static WARNING: OnceLock<String> = OnceLock::new();

/// Ctrl-C and a request to terminate. Once caught, they no longer end the process.
pub(crate) struct StopRequests(
    #[cfg(unix)] (Signal, Signal),
    #[cfg(windows)] (CtrlC, CtrlBreak),
);

/// The signals that end the work of a command that then has to clean up the cluster. They include
/// the end of the terminal.
pub(crate) struct Interruptions {
    requests: StopRequests,
    hangup: Hangup,
}

impl StopRequests {
    pub(crate) fn catch() -> Result<Self, CliError> {
        #[cfg(unix)]
        let (first, second) = (
            signal(SignalKind::interrupt()),
            signal(SignalKind::terminate()),
        );
        #[cfg(windows)]
        let (first, second) = (ctrl_c(), ctrl_break());
        Ok(Self((caught(first)?, caught(second)?)))
    }

    /// Waits for the next one, and returns its exit code.
    pub(crate) async fn next(&mut self) -> i32 {
        let (interrupt, terminate) = &mut self.0;
        tokio::select! {
            _ = interrupt.recv() => INTERRUPTED,
            _ = terminate.recv() => TERMINATED,
        }
    }
}

impl Interruptions {
    pub(crate) fn catch() -> Result<Self, CliError> {
        Ok(Self {
            requests: StopRequests::catch()?,
            hangup: caught(Hangup::catch())?,
        })
    }

    pub(crate) async fn guard<T>(
        &mut self,
        work: impl Future<Output = Result<T, CliError>>,
    ) -> Result<T, CliError> {
        tokio::select! {
            biased;
            _ = self.requests.next() => {}
            () = self.hangup.next() => {}
            done = Box::pin(work) => return done,
        }
        Err(kubectl::failure("interrupted", "run the command again"))
    }
}

/// Makes a stop request end every `kubectl` before it ends the process.
pub(crate) fn exit_with_kubectl() -> Result<(), CliError> {
    let mut requests = StopRequests::catch()?;
    tokio::spawn(async move {
        let code = requests.next().await;
        print_warning().await;
        kubectl::exit(code).await;
    });
    Ok(())
}

/// Like [`exit_with_kubectl`], for a command that starts no `kubectl`. The signal itself ends the
/// process: after an exit code, a shell would go on with its script.
#[cfg(unix)]
pub(crate) fn exit_by_signal() -> Result<(), CliError> {
    let kinds = [SignalKind::interrupt(), SignalKind::terminate()];
    for kind in kinds
        .into_iter()
        .filter(|it| !output::hangup::is_ignored(*it))
    {
        let mut requests = caught(signal(kind))?;
        tokio::spawn(async move {
            if requests.recv().await.is_some() {
                print_warning().await;
                let _ = signal_hook::low_level::emulate_default_handler(kind.as_raw_value());
            }
        });
    }
    Ok(())
}

#[cfg(windows)]
pub(crate) use exit_with_kubectl as exit_by_signal;

/// Sets what [`exit_with_kubectl`] and [`exit_by_signal`] print from now on.
pub(crate) fn warn_at_exit(text: String) {
    WARNING.get_or_init(|| text);
}

/// Waits only briefly, because a pipe that nobody reads must not keep the process alive.
async fn print_warning() {
    if let Some(text) = WARNING.get() {
        let printed = tokio::task::spawn_blocking(move || output::warn(text));
        let _ = tokio::time::timeout(std::time::Duration::from_secs(2), printed).await;
    }
}

fn caught<T>(signal: io::Result<T>) -> Result<T, CliError> {
    signal.map_err(|source| CliError::Runtime { source })
}
