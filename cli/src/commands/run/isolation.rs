//! Warns when an app is not isolated: other machines can reach it, replicas share a file, or a
//! restart would lose its database.

use std::path::PathBuf;
use std::time::Duration;

use byzantine_cli_base::output::summary;
use byzantine_host::app::listeners::{self, Listener};
use byzantine_host::app::shared_files::{SharedFiles, temporary_database};
use byzantine_host::console::Console;
use byzantine_resource::StateType;
use tokio::sync::watch;
use tokio::task::block_in_place;

use super::directory::RunDirectory;
use super::plan::Plan;
use super::shared::Phase;

/// The time between two checks.
const PERIOD: Duration = Duration::from_secs(1);

/// Starts the checks for the apps of `run`, which listen on `ports`.
pub(super) fn watch(
    plan: &Plan,
    run: &RunDirectory,
    ports: Vec<u16>,
    console: &Console,
    phase: watch::Receiver<Phase>,
) {
    if let StateType::Directory | StateType::Durable = plan.service.spec.app.state.kind {
        let check = report_temporary_database(run.replica(0).0, console.clone(), phase.clone());
        tokio::spawn(check);
    }
    let files = SharedFiles::new((0..plan.replicas()).map(|it| run.replica(it).0).collect());
    tokio::spawn(report_shared_files(files, console.clone(), phase));
    tokio::spawn(report_open_ports(ports, console.clone()));
}

/// Waits until an app listens on one of `ports`, and warns if it does so on all interfaces.
async fn report_open_ports(ports: Vec<u16>, console: Console) {
    loop {
        tokio::time::sleep(PERIOD).await;
        let ours = listeners::on(&ports);
        if let Some(Listener { port, .. }) = ours.iter().find(|it| it.is_wildcard) {
            let text = format!(
                "the app listens on all interfaces (port {port}), so other machines can change \
                 one replica directly; bind it to 127.0.0.1"
            );
            console.warn(text).await;
        }
        if !ours.is_empty() {
            return;
        }
    }
}

/// For an app that is not rebuilt from its first request: warns once of a database in its `/tmp`.
async fn report_temporary_database(
    directory: PathBuf,
    console: Console,
    phase: watch::Receiver<Phase>,
) {
    while *phase.borrow() == Phase::Running {
        tokio::time::sleep(PERIOD).await;
        if let Some(path) = block_in_place(|| temporary_database(&directory)) {
            let text = format!(
                "the app keeps the database {} in /tmp, which is emptied whenever the app \
                 restarts\n  next: move it into the project or into {{data}}",
                byzantine_cli_base::output::foreign::line(path.display())
            );
            return console.warn(text).await;
        }
    }
}

/// Warns of each shared file once, until the run ends.
async fn report_shared_files(
    mut files: SharedFiles,
    console: Console,
    phase: watch::Receiver<Phase>,
) {
    while *phase.borrow() == Phase::Running {
        tokio::time::sleep(PERIOD).await;
        let shared = block_in_place(|| files.check());
        if !shared.is_empty() {
            let paths: Vec<_> = shared.iter().map(|path| path.display()).collect();
            let text = format!(
                "several replicas write to the same file: {}\n  Every replica repeats each \
                     write, so responses can be wrong.\n  next: keep the file in the project or in \
                     {{data}}; both are private to each replica",
                summary(&paths)
            );
            console.warn(text).await;
        }
    }
}
