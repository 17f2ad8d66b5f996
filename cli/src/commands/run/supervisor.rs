//! Starts and stops the replicas of a run.

use std::collections::BTreeMap;
use std::sync::Arc;

use byzantine_cli_base::output::hangup::Hangup;
use byzantine_host::console::Console;
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::watch;
use tokio::task::{JoinHandle, JoinSet, block_in_place};

use super::configuration;
use super::monitor::ProcessMonitor;
use super::ports::Ports;
use super::readers::{Place, ReaderMonitor};
use super::shared::{Crash, Phase, Shared, raise};
use super::version::Version;
use crate::error::CliError;

/// The replicas that have been started.
pub(super) struct Supervisor {
    shared: Arc<Shared>,
    ports: Ports,
    replicas: BTreeMap<usize, Replica>,
    /// The first error of a replica that has been stopped.
    error: Option<CliError>,
}

struct Replica {
    /// Follows the run's phase, and is raised to stop this replica alone.
    phase: Arc<watch::Sender<Phase>>,
    task: JoinHandle<Result<(), CliError>>,
}

impl Supervisor {
    pub(super) fn new(shared: Shared, ports: Ports) -> Self {
        Self {
            shared: Arc::new(shared),
            ports,
            replicas: BTreeMap::new(),
            error: None,
        }
    }

    /// Starts the sidecar, the app and the readers of a replica that is not running.
    pub(super) fn start(&mut self, replica: usize, version: &Version) -> Result<(), CliError> {
        let port = self.ports.app(&version.plan, replica)?;
        let places = block_in_place(|| {
            version.activate(replica)?;
            version.run.prepare_replica(replica)?;
            let places = Place::reserve(version, replica)?;
            configuration::write(version, replica, port, &places).map(|()| places)
        })?;
        let reader = |place| ReaderMonitor::new(version, replica, place, &self.shared);
        let readers = places.into_iter().map(reader).collect::<Result<_, _>>()?;
        let phase = Arc::new(watch::Sender::new(Phase::Running));
        let app = ProcessMonitor::app(version, replica, port, &self.shared, phase.subscribe())?;
        let sidecar = ProcessMonitor::sidecar(version, replica, &self.shared, phase.subscribe())?;
        let (own, run) = (Arc::clone(&phase), self.shared.phase.subscribe());
        let task = tokio::spawn(async move {
            tokio::select! {
                ended = monitor_all(sidecar, app, readers, &own) => ended,
                () = follow(run, &own) => Ok(()),
            }
        });
        self.replicas.insert(replica, Replica { phase, task });
        Ok(())
    }

    /// Stops the selected replicas together. If this future is dropped, they still stop.
    pub(super) async fn stop(&mut self, selected: impl Fn(usize) -> bool) {
        let numbers: Vec<usize> = self
            .replicas
            .keys()
            .copied()
            .filter(|it| selected(*it))
            .collect();
        for number in &numbers {
            raise(&self.replicas[number].phase, Phase::StoppingSidecars);
        }
        for number in numbers {
            if let Some(replica) = self.replicas.get_mut(&number) {
                // A panic in a monitor is a defect; the others are stopped in order all the same.
                let ended = (&mut replica.task).await.unwrap_or(Ok(()));
                self.error = self.error.take().or(ended.err());
            }
            self.replicas.remove(&number);
            self.shared.forget(number);
        }
    }

    /// Stops all replicas, and returns the error that ended the run, if one did.
    pub(super) async fn finish(mut self) -> Result<(), CliError> {
        raise(&self.shared.phase, Phase::StoppingSidecars);
        self.stop(|_| true).await;
        raise(&self.shared.phase, Phase::Killing);
        self.error.map_or(Ok(()), Err)
    }

    /// Whether a replica has been started and not stopped. It may have been given up.
    pub(super) fn has(&self, replica: usize) -> bool {
        self.replicas.contains_key(&replica)
    }

    pub(super) fn has_been_ready(&self) -> bool {
        *self.shared.ready.borrow()
    }

    /// The last crash of a replica's processes since it was started.
    pub(super) fn last_crash(&self, replica: usize) -> Option<Crash> {
        self.shared.last_crash(replica)
    }

    /// While a new app version is being tried, no number of crashes ends the run.
    pub(super) fn expect_crashes(&self, expected: bool) {
        self.shared.expect_crashes(expected);
    }
}

/// Keeps the processes alive until `phase` is raised. The others outlive the sidecar, which still
/// needs them for the requests that it has accepted.
async fn monitor_all(
    sidecar: ProcessMonitor,
    app: ProcessMonitor,
    readers: Vec<ReaderMonitor>,
    phase: &watch::Sender<Phase>,
) -> Result<(), CliError> {
    let app = tokio::spawn(app.run());
    let mut readers: JoinSet<()> = (readers.into_iter())
        .map(|it| it.run(phase.subscribe()))
        .collect();
    let first = tokio::spawn(sidecar.run()).await.unwrap_or(Ok(()));
    // The sender is at hand, so this cannot fail.
    let _ = phase.subscribe().wait_for(|it| *it > Phase::Running).await;
    raise(phase, Phase::StoppingApps);
    while readers.join_next().await.is_some() {}
    first.and(app.await.unwrap_or(Ok(())))
}

/// Passes the run's phase on to one replica. Never returns.
async fn follow(mut run: watch::Receiver<Phase>, replica: &watch::Sender<Phase>) {
    loop {
        raise(replica, *run.borrow_and_update());
        if run.changed().await.is_err() {
            std::future::pending::<()>().await;
        }
    }
}

/// What ends a run: the first signal gracefully, the second at once.
pub(super) async fn stop_on_signals(phase: Arc<watch::Sender<Phase>>, console: Console) {
    let signals = (
        signal(SignalKind::interrupt()),
        signal(SignalKind::terminate()),
        Hangup::catch(),
    );
    let (Ok(mut interrupt), Ok(mut terminate), Ok(mut hangup)) = signals else {
        return;
    };
    for next in [Phase::StoppingSidecars, Phase::Killing] {
        tokio::select! {
            _ = interrupt.recv() => {}
            _ = terminate.recv() => {}
            () = hangup.next() => {}
        }
        raise(&phase, next);
        let text = match next {
            Phase::Killing => "stopping immediately",
            _ => "stopping: finishing accepted requests; press Ctrl-C again to stop immediately",
        };
        console.announce(text).await;
    }
}
