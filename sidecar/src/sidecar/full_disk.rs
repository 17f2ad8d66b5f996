//! Starting on a full disk, and starting again after a write has failed for lack of space.
//!
//! A failed write or sync of the journal or the ledger is never repeated. The process replaces
//! itself, and recovers as after a crash.

use std::error::Error;
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::Command;
use std::time::Duration;
use std::{env, io};

use byzantine_base::error::{LedgerError, SidecarError};
use byzantine_base::runtime::interposer::Interposer;
use byzantine_base::runtime::listeners::{addresses, bind};
use byzantine_config::Config;
use byzantine_store::disk_space::{DiskMonitor, FreeSpace, RETRY_INTERVAL, Space, is_full};
use tokio::sync::watch;
use tokio::time::timeout;

use crate::admin::serve_unready;

/// The pause before the process replaces itself.
const RESTART_DELAY: Duration = Duration::from_secs(1);

/// Like [`serve_until`](super::serve_until), for a process that is nothing but this sidecar: if a full
/// disk stops it, the program is executed again with the same arguments.
pub async fn run_as_process(
    config: Config,
    interposer: Box<dyn Interposer>,
    stop: impl Future<Output = ()> + Send + 'static,
) -> Result<(), SidecarError> {
    let (running, mut stopping) = watch::channel(());
    tokio::spawn(async move {
        stop.await;
        drop(running);
    });
    let (mut stop, data) = (stopping.clone(), config.data.clone());
    let stop = async move { while stop.changed().await.is_ok() {} };
    match Box::pin(super::serve_until(config, interposer, stop)).await {
        Err(error) if is_cause(&error, &data) => {
            tracing::warn!(%error, "the disk is full: this replica restarts when space is freed");
            if timeout(RESTART_DELAY, stopping.changed()).await.is_err() {
                let error = restart();
                tracing::error!(%error, "cannot restart the sidecar");
            }
            Err(error)
        }
        ended => ended,
    }
}

/// Waits until the data directory can be written to, and answers probes meanwhile.
pub(super) async fn until_writable(config: &Config) -> Result<(), SidecarError> {
    let is_writable = || Space::of(&config.data).is_writable();
    if is_writable() {
        return Ok(());
    }
    let path = config.data.display();
    tracing::warn!(%path, "the disk is full: this replica is paused until space is freed");
    let listener = bind(addresses(config).admin, "administration")?;
    let reason = || "the disk is full; free disk space".to_owned();
    let freed = async {
        while !is_writable() {
            tokio::time::sleep(RETRY_INTERVAL).await;
        }
    };
    tokio::select! {
        () = freed => Ok(()),
        () = serve_unready(&listener, reason) => Err(SidecarError::AdministrationLost),
    }
}

/// Whether free space in `data` would have prevented the error.
fn is_cause(error: &SidecarError, data: &Path) -> bool {
    let mut causes = std::iter::successors(Some(error as &dyn Error), |it| (*it).source());
    if causes.any(|it| it.downcast_ref().is_some_and(is_full)) {
        return true;
    }
    let is_exhausted = || DiskMonitor::new(data.to_owned()).measure(0) == FreeSpace::None;
    match error {
        SidecarError::Ledger(LedgerError::Storage(cause)) => match &**cause {
            redb::Error::Io(cause) => is_full(cause),
            _ => is_exhausted(),
        },
        // These do not carry the system's error.
        SidecarError::Ledger(LedgerError::Unopenable { .. }) | SidecarError::ExecutorLost => {
            is_exhausted()
        }
        _ => false,
    }
}

/// Runs this program again in this process. It returns only if that fails.
fn restart() -> io::Error {
    let mut arguments = env::args_os();
    let name = arguments.next().unwrap_or_default();
    match env::current_exe() {
        Ok(program) => Command::new(program).arg0(name).args(arguments).exec(),
        Err(error) => error,
    }
}
