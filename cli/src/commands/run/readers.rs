//! Starts and kills a replica's readers as its sidecar asks. No failure of theirs ends the run.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use byzantine_host::app::control::{Control, Session};
use byzantine_host::app::listeners;
use byzantine_host::app::process::{Echo, Launch, Process, describe_exit};
use byzantine_host::app::reader::ReaderFiles;
use byzantine_host::app::reserved_port::ReservedPort;
use byzantine_host::app::transcript::Transcript;
use tokio::sync::watch;
use tokio::task::block_in_place;

use super::launch;
use super::plan::Plan;
use super::shared::{Crash, Phase, Shared};
use super::version::Version;
use crate::error::CliError;

/// How often a starting reader's port is looked at. A connection would disturb its memory.
const LISTEN_PERIOD: Duration = Duration::from_millis(100);

/// The failed starts in a row that are reported. A single one may be a read that crashed the reader
/// before it was seen to listen.
const REPORTED_FAILURES: u32 = 2;

const OWN_PORT: &str = "every reader is a copy of the app, so the app cannot use a fixed port: \
    listen only on the port in the PORT variable, or in {port}";

const NO_WRITES: &str = "a reader sees the app's files read-only, beside the running app, so skip \
    what writes or locks at the start, such as migrations, if BYZANTINE_READER is 1";

/// The directory and the port of a reader.
pub(super) struct Place {
    pub(super) files: ReaderFiles,
    pub(super) port: u16,
    reservation: Option<ReservedPort>,
}

/// Runs one reader.
pub(super) struct ReaderMonitor {
    replica: usize,
    place: Place,
    control: Control,
    launch: Launch,
    shared: Arc<Shared>,
    /// Starts in a row in which it exited without having listened.
    failures: u32,
    has_manifest: bool,
}

/// Fails if the plan has readers, and this machine cannot run them.
pub(super) fn check_support(plan: &Plan) -> Result<(), CliError> {
    if plan.readers() > 0 {
        let trial = tempfile::tempdir().map_err(|source| CliError::Runtime { source })?;
        ReaderFiles::create(trial.path(), 0)?.check_support()?;
    }
    Ok(())
}

impl Place {
    /// Reserves a place for each reader of a replica.
    pub(super) fn reserve(version: &Version, replica: usize) -> Result<Vec<Self>, CliError> {
        let directory = version.run.replica(replica);
        let place = |number| {
            let reservation = ReservedPort::new()?;
            Ok(Self {
                files: ReaderFiles::create(&directory.0, number)?,
                port: reservation.number,
                reservation: Some(reservation),
            })
        };
        (0..version.plan.readers()).map(place).collect()
    }
}

impl ReaderMonitor {
    pub(super) fn new(
        version: &Version,
        replica: usize,
        place: Place,
        shared: &Arc<Shared>,
    ) -> Result<Self, CliError> {
        Ok(Self {
            replica,
            control: Control::of(place.files.directory()),
            launch: launch::app(version, place.port, replica, Some(&place.files))?,
            place,
            shared: Arc::clone(shared),
            failures: 0,
            has_manifest: version.plan.has_manifest,
        })
    }

    /// Returns when the replica's apps are to stop, and no process of the reader is left.
    pub(super) async fn run(mut self, mut phase: watch::Receiver<Phase>) {
        let mut running = None;
        tokio::select! {
            () = self.serve(&mut running) => {}
            _ = phase.wait_for(|phase| *phase >= Phase::StoppingApps) => {}
        }
        if let Some(process) = running {
            process.reap().await;
        }
        self.control.end_app().await;
    }

    /// Never returns. The sidecar decides how long to pause between two starts.
    async fn serve(&mut self, running: &mut Option<Process>) {
        loop {
            let mut session = self.control.wait_for_start().await;
            let process = match self.start() {
                Ok(process) => running.insert(process),
                Err(error) => {
                    self.note_failure(format!("{}: {error}", self.launch.what))
                        .await;
                    continue;
                }
            };
            let (how, has_listened) = self.watch(process, &mut session).await;
            drop(session);
            let Some(process) = running.take() else {
                continue;
            };
            let output = process.reap().await;
            match how {
                Some(how) if has_listened => {
                    let text = format!("{} {how}; replacing it", self.launch.what);
                    self.shared.console.announce(text).await;
                }
                Some(how) => self.failed_to_start(&how, &output).await,
                None => {}
            }
        }
    }

    /// When the main process gives up the shared port it is restarted, and so are its readers.
    fn start(&self) -> Result<Process, CliError> {
        block_in_place(|| self.place.files.renew())?;
        let attempt = self.launch.with_shared_port();
        let launch = attempt.as_ref().map_or(&self.launch, |(it, _)| it);
        let console = &self.shared.console;
        Ok(Process::start(launch, console, Echo::OnRequest)?)
    }

    /// Returns how the process ended, unless it is to be killed, and whether it has listened.
    async fn watch(
        &mut self,
        process: &mut Process,
        session: &mut Session,
    ) -> (Option<String>, bool) {
        let mut has_listened = false;
        let mut attending = std::pin::pin!(session.attend_reader(process.id()));
        loop {
            tokio::select! {
                status = process.ended() => return (Some(describe_exit(&status)), has_listened),
                _ = &mut attending => return (None, has_listened),
                () = listening(self.place.port), if !has_listened => {
                    // What it says at its start is what the main process has said.
                    process.show_further_output();
                    (has_listened, self.failures) = (true, 0);
                    self.shared.has_reported_readers.store(false, Ordering::Relaxed);
                }
            }
        }
    }

    async fn failed_to_start(&mut self, how: &str, output: &Transcript) {
        let is_port_taken = output.reports_port_in_use();
        if is_port_taken {
            // The next start succeeds if the app merely does not set `SO_REUSEADDR`.
            self.place.reservation.take();
        }
        let (what, log) = (&self.launch.what, self.launch.log.display());
        let advice = if is_port_taken { OWN_PORT } else { NO_WRITES };
        let text = format!("{what} {how} while it started\n{output}  log: {log}\n  next: {advice}");
        self.note_failure(text).await;
    }

    /// All readers usually fail alike, so only one says so. On trial, the switch's refusal does.
    async fn note_failure(&mut self, text: String) {
        self.failures = self.failures.saturating_add(1);
        let has_reported = &self.shared.has_reported_readers;
        if self.shared.expects_crashes() {
            let is_final = false;
            self.shared
                .note_crash(self.replica, Crash { text, is_final });
        } else if self.failures >= REPORTED_FAILURES && !has_reported.swap(true, Ordering::Relaxed)
        {
            let way_out = if self.has_manifest {
                "remove spec.app.readers and readOnlyPaths, and add --switch"
            } else {
                "use --readers 0 --switch, without --read-only-path"
            };
            let text = format!("{text}\n  Reads fail until then. To turn readers off, {way_out}.");
            self.shared.console.complain(text).await;
        }
    }
}

async fn listening(port: u16) {
    while listeners::on(&[port]).is_empty() {
        tokio::time::sleep(LISTEN_PERIOD).await;
    }
}
