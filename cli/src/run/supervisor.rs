//! Keeps every process of a run alive until the run is to end.

use std::path::PathBuf;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use byzantine_adversary::Fault;
use byzantine_resource::StateType;
use http::Uri;
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::watch;
use tokio::task::{JoinSet, block_in_place};
use tokio::time::timeout;

use super::app;
use super::backoff::Backoff;
use super::child::{Echo, Ending, Launch, Process, in_words, was_killed};
use super::console::{Console, summary};
use super::control::{Control, Session, Stop};
use super::directory::RunDirectory;
use super::plan::Plan;
use super::ports::Ports;
use super::readiness::{Wanted, wants_restart};
use super::transcript::Transcript;
use super::view::View;
use crate::error::CliError;
use crate::http_client::parse_url;

/// How long a sidecar may take to answer what it accepted.
const SIDECAR_STOP_TIMEOUT: Duration = Duration::from_secs(20);

/// How long a guard may take to end its app.
const APP_STOP_TIMEOUT: Duration = Duration::from_secs(10);

/// How long an app's output is withheld while the service starts. An app that crashes in this time
/// is reported once, not for every replica and every attempt.
const WITHHOLD_OUTPUT: Duration = Duration::from_secs(10);

/// How far the run has come.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Phase {
    Running,
    /// Sidecars answer what they accepted, with their apps alive.
    StoppingSidecars,
    StoppingApps,
    /// Everything is killed.
    Killing,
}

/// What ends a run: the first signal gracefully, the second at once.
pub(super) async fn stop_on_signals(phase: Arc<watch::Sender<Phase>>, console: Console) {
    let signals = (
        signal(SignalKind::interrupt()),
        signal(SignalKind::terminate()),
        signal(SignalKind::hangup()),
    );
    let (Ok(mut interrupt), Ok(mut terminate), Ok(mut hangup)) = signals else {
        return;
    };
    for next in [Phase::StoppingSidecars, Phase::Killing] {
        tokio::select! {
            _ = interrupt.recv() => {}
            _ = terminate.recv() => {}
            _ = hangup.recv() => {}
        }
        raise(&phase, next);
        let text = match next {
            Phase::Killing => "stopping immediately",
            _ => "stopping: finishing accepted requests; press Ctrl-C again to stop immediately",
        };
        console.announce(text).await;
    }
}

/// Phases are never left backwards.
fn raise(phase: &watch::Sender<Phase>, next: Phase) {
    phase.send_if_modified(|now| {
        let later = *now < next;
        if later {
            *now = next;
        }
        later
    });
}

/// Everything that the keepers of processes share.
struct Shared {
    console: Console,
    phase: Arc<watch::Sender<Phase>>,
    /// Whether the service has been ready in this run.
    ready: watch::Receiver<bool>,
    /// Replicas of which a process was given up.
    given_up: AtomicUsize,
    tolerated: usize,
}

/// Runs all processes until the phase says to stop, or too many of them were given up.
pub(super) async fn run(
    plan: &Plan,
    run: &RunDirectory,
    ports: &Ports,
    console: &Console,
    phase: &Arc<watch::Sender<Phase>>,
    ready: watch::Receiver<bool>,
) -> Result<(), CliError> {
    let shared = Arc::new(Shared {
        console: console.clone(),
        phase: Arc::clone(phase),
        ready,
        given_up: AtomicUsize::new(0),
        tolerated: plan.faults_tolerated(),
    });
    let (mut apps, mut sidecars) = (JoinSet::new(), JoinSet::new());
    for replica in 0..plan.replicas() {
        let keeper = Keeper::app(plan, run, ports, replica, Arc::clone(&shared))?;
        apps.spawn(keeper.keep());
        let keeper = Keeper::sidecar(plan, run, replica, Arc::clone(&shared));
        sidecars.spawn(keeper.keep());
    }
    let first = first_error(&mut sidecars).await;
    raise(phase, Phase::StoppingApps);
    let second = first_error(&mut apps).await;
    raise(phase, Phase::Killing);
    first.and(second)
}

async fn first_error(keepers: &mut JoinSet<Result<(), CliError>>) -> Result<(), CliError> {
    let mut result = Ok(());
    while let Some(ended) = keepers.join_next().await {
        // A panic in a keeper is a defect; the others are stopped in order all the same.
        let ended = ended.unwrap_or(Ok(()));
        result = result.and(ended);
    }
    result
}

/// Keeps one process alive.
struct Keeper {
    launch: Launch,
    ending: Ending,
    stop_timeout: Duration,
    until: Phase,
    backoff: Backoff,
    shared: Arc<Shared>,
    app: Option<AppSide>,
}

/// What only apps have.
struct AppSide {
    instance: PathBuf,
    data: PathBuf,
    status: Uri,
    view: Option<View>,
    state: StateType,
    /// Present if the sidecar decides when the app starts and stops.
    control: Option<Control>,
}

enum End {
    Phase,
    Restart(Wanted),
    Stop(Stop),
    Crash(std::io::Result<std::process::ExitStatus>),
}

impl Keeper {
    fn app(
        plan: &Plan,
        run: &RunDirectory,
        ports: &Ports,
        replica: usize,
        shared: Arc<Shared>,
    ) -> Result<Self, CliError> {
        let status = parse_url(&format!(
            "http://127.0.0.1:{}/status",
            plan.port_of(replica) + 2
        ))?;
        Ok(Self {
            launch: app::app(plan, run, ports, replica)?,
            ending: Ending::Input,
            stop_timeout: APP_STOP_TIMEOUT,
            until: Phase::StoppingApps,
            backoff: Backoff::new(false),
            shared,
            app: Some(AppSide {
                instance: run.replica(replica).instance(),
                data: run.replica(replica).app(),
                status,
                view: run.view(replica),
                state: plan.service.spec.app.state.kind,
                control: plan
                    .has_directory_state()
                    .then(|| Control::of(&run.replica(replica))),
            }),
        })
    }

    fn sidecar(plan: &Plan, run: &RunDirectory, replica: usize, shared: Arc<Shared>) -> Self {
        let meant_to = plan.faults.get(&replica) == Some(&Fault::Crash);
        Self {
            launch: app::sidecar(plan, run, replica),
            ending: Ending::Signal,
            stop_timeout: SIDECAR_STOP_TIMEOUT,
            until: Phase::StoppingSidecars,
            backoff: Backoff::new(meant_to),
            shared,
            app: None,
        }
    }

    async fn keep(mut self) -> Result<(), CliError> {
        let mut phase = self.shared.phase.subscribe();
        loop {
            let mut session = tokio::select! {
                biased;
                session = self.wait_for_start() => session,
                _ = phase.wait_for(|phase| *phase >= self.until) => return Ok(()),
            };
            if let Err(error) = self.prepare().await {
                return self.give_up(error.to_string(), error).await;
            }
            let mut echo = match self.app {
                Some(_) if !*self.shared.ready.borrow() => Echo::OnRequest,
                _ => Echo::Immediately,
            };
            let mut process = Process::start(&self.launch, &self.shared.console, echo)?;
            let end = self.watch(&mut process, &mut echo, session.as_mut()).await;
            match end {
                End::Phase => {
                    if self.shared.given_up.load(Ordering::Relaxed) == 0 {
                        process.show_output();
                    }
                    let now = wait_for_killing(phase.clone());
                    process.stop(self.ending, self.stop_timeout, now).await;
                    return Ok(());
                }
                End::Restart(Wanted { why, without_data }) => {
                    let text = format!("{} has diverged; restarting it: {why}", self.launch.what);
                    self.shared.console.announce(text).await;
                    let now = wait_for_killing(phase.clone());
                    process.stop(self.ending, self.stop_timeout, now).await;
                    if let Some(app) = self.app.as_ref().filter(|_| without_data) {
                        let aside = app::put_data_aside(&app.data)?;
                        let text = format!("its data was moved to {}", aside.display());
                        self.shared.console.announce(text).await;
                    }
                }
                End::Stop(how) => self.stop_for_sidecar(how, process, session).await,
                End::Crash(status) => {
                    drop(session);
                    let (how, output) = (in_words(&status), process.bury().await);
                    let Some(pause) = self.crashed(&how, &output, echo).await? else {
                        return Ok(());
                    };
                    tokio::select! {
                        () = tokio::time::sleep(pause) => {}
                        _ = phase.wait_for(|phase| *phase >= self.until) => return Ok(()),
                    }
                }
            }
        }
    }

    fn control(&self) -> Option<&Control> {
        self.app.as_ref()?.control.as_ref()
    }

    /// Returns at once, unless a sidecar decides when the process starts.
    async fn wait_for_start(&self) -> Option<Session> {
        Some(self.control()?.wait_for_start().await)
    }

    /// Ends an app as its sidecar asks.
    async fn stop_for_sidecar(&self, how: Stop, mut process: Process, session: Option<Session>) {
        let (Stop::Terminate, Some(control), Some(mut session)) = (how, self.control(), session)
        else {
            process.bury().await;
            return;
        };
        process.terminate_group();
        let exit = timeout(APP_STOP_TIMEOUT, async {
            let status = process.ended().await;
            if !was_killed(&status) {
                control.wait_for_exit().await;
            }
            status
        });
        let exit = tokio::select! {
            exit = exit => Some(exit),
            _ = session.stop_wanted() => None,
        };
        process.bury().await;
        let what = &self.launch.what;
        match exit {
            Some(Ok(status)) if was_killed(&status) => {
                let text = format!("{what} was killed while it shut down; restarting it");
                self.shared.console.announce(text).await;
            }
            Some(Ok(_)) => session.confirm_termination().await,
            Some(Err(_)) => {
                let limit = humantime::format_duration(APP_STOP_TIMEOUT);
                let text = format!(
                    "{what} did not exit within {limit} of SIGTERM and was killed, which delays \
                     every restart point\n  next: make the app exit on SIGTERM"
                );
                self.shared.console.warn(text).await;
                session.confirm_termination().await;
            }
            None => {}
        }
    }

    /// Waits until the process exits or is to be stopped, and shows its output when that is due.
    async fn watch(
        &self,
        process: &mut Process,
        echo: &mut Echo,
        session: Option<&mut Session>,
    ) -> End {
        let (mut phase, mut ready) = (self.shared.phase.subscribe(), self.shared.ready.clone());
        let mut started = pin!(timeout(WITHHOLD_OUTPUT, async {
            // The sender is dropped when the run stops, which is no reason to show anything.
            if ready.wait_for(|ready| *ready).await.is_err() {
                std::future::pending::<()>().await;
            }
        }));
        let mut wanted = pin!(self.end_wanted(session));
        loop {
            tokio::select! {
                status = process.ended() => return End::Crash(status),
                _ = phase.wait_for(|phase| *phase >= self.until) => return End::Phase,
                end = &mut wanted => return end,
                _ = &mut started, if *echo == Echo::OnRequest => {
                    process.show_output();
                    *echo = Echo::Immediately;
                }
            }
        }
    }

    /// Makes an app's directories ready for its next process.
    async fn prepare(&self) -> Result<(), CliError> {
        let Some(app) = &self.app else {
            return Ok(());
        };
        let conflicts = match &app.view {
            None => Vec::new(),
            Some(view) if app.state == StateType::Memory => {
                block_in_place(|| view.reset())?;
                Vec::new()
            }
            Some(view) if app.state == StateType::Directory => {
                block_in_place(|| view.discard_layers())?;
                Vec::new()
            }
            Some(view) => block_in_place(|| view.update())?,
        };
        if !conflicts.is_empty() {
            let paths: Vec<_> = conflicts.iter().map(|path| path.display()).collect();
            let (what, paths) = (&self.launch.what, summary(&paths));
            let text = format!("{what} keeps its own version of these edited files: {paths}");
            self.shared.console.warn(text).await;
        }
        app::renew_instance(&app.instance)
    }

    /// Waits until the sidecar of an app wants it stopped or restarted.
    async fn end_wanted(&self, session: Option<&mut Session>) -> End {
        match (session, &self.app) {
            (Some(session), _) => End::Stop(session.stop_wanted().await),
            (None, Some(app)) => End::Restart(wants_restart(&app.status).await),
            (None, None) => std::future::pending().await,
        }
    }

    /// The pause before the next start, or `None` where the process is given up.
    async fn crashed(
        &mut self,
        how: &str,
        output: &Transcript,
        echo: Echo,
    ) -> Result<Option<Duration>, CliError> {
        let (what, log) = (&self.launch.what, self.launch.log.display());
        if let Some(pause) = self.backoff.crashed(Instant::now()) {
            let shown = humantime::format_duration(pause);
            let text = format!("{what} {how}; restarting it in {shown}");
            match echo {
                Echo::Immediately => self.shared.console.announce(text).await,
                Echo::OnRequest if self.backoff.count() == 1 => {
                    let text = format!("{text} (log: {log})");
                    self.shared.console.announce(text).await;
                }
                Echo::OnRequest => {}
            }
            return Ok(Some(pause));
        }
        let next = if self.app.is_some() && output.reports_port_in_use() {
            "every replica runs its own copy of the app, so the app cannot use a fixed port: \
             listen on the port in the PORT variable, or pass {port} in the command"
        } else {
            "fix the cause shown above"
        };
        let error = CliError::Crashing {
            what: what.clone(),
            count: self.backoff.count(),
            how: how.to_owned(),
            output: output.to_string(),
            log: self.launch.log.clone(),
            next,
        };
        let report = match echo {
            Echo::Immediately => error.to_string(),
            // The other apps usually fail in the same way, and the final error has the output.
            Echo::OnRequest => format!("{what} cannot start (log: {log})"),
        };
        self.give_up(report, error).await.map(|()| None)
    }

    /// Ends the run with `error` if too many replicas are gone, and otherwise prints `report`.
    async fn give_up(&self, report: String, error: CliError) -> Result<(), CliError> {
        let given_up = self.shared.given_up.fetch_add(1, Ordering::Relaxed) + 1;
        if given_up > self.shared.tolerated {
            raise(&self.shared.phase, Phase::StoppingSidecars);
            return Err(error);
        }
        let text = format!("{report}\n  the other replicas continue without it");
        self.shared.console.announce(text).await;
        Ok(())
    }
}

async fn wait_for_killing(mut phase: watch::Receiver<Phase>) {
    // The sender outlives all keepers.
    let _ = phase.wait_for(|phase| *phase >= Phase::Killing).await;
}
