//! Keeps one process of a replica alive until that replica is to stop.

use std::convert::Infallible;
use std::path::{Path, PathBuf};
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant, SystemTime};

use byzantine_adversary::Fault;
use byzantine_cli_base::files::is_empty;
use byzantine_cli_base::output::{foreign, summary};
use byzantine_executor::{APP_FAILED, APP_OVERDUE, APP_TERMINATED, RebuildBackoff};
use byzantine_host::app::control::{Control, Session, Stop};
use byzantine_host::app::process::{
    Echo, Ending, Launch, Process, describe_exit, is_orderly, was_killed,
};
use byzantine_host::app::renewal::renew_instance;
use byzantine_host::app::saving::Saving;
use byzantine_host::app::shared_port::{FALLBACK, SharedPort};
use byzantine_host::app::transcript::Transcript;
use byzantine_host::project::ProjectCopy;
use byzantine_proof::INITIAL_VERSION;
use byzantine_resource::StateType;
use byzantine_store::{StopRecord, has_served_files};
use http::Uri;
use tokio::sync::watch;
use tokio::task::block_in_place;
use tokio::time::timeout;

use super::backoff::Backoff;
use super::command::Place;
use super::error::RunError;
use super::launch;
use super::quarantine::{prune, quarantine};
use super::readiness::{RestartRequest, is_working, sidecar_responds, wants_restart};
use super::shared::{Crash, Phase, Shared};
use super::variables::digests;
use super::version::Version;
use crate::client::http_client::parse_url;
use crate::error::CliError;
use crate::service::lost_files::Loss;

/// How long a sidecar may take to answer what it accepted.
const SIDECAR_STOP_TIMEOUT: Duration = Duration::from_secs(20);

/// How long a guard may take to end its app.
const APP_STOP_TIMEOUT: Duration = Duration::from_secs(10);

/// How long an app that its sidecar no longer uses may take to end. It may be hung.
const RESTART_TIMEOUT: Duration = Duration::from_secs(2);

/// How long the guard of an earlier run may take to let its app save: the longest grace period, and
/// a minute to sync.
const EARLIER_SAVE_TIMEOUT: Duration = Duration::from_mins(11);

/// How often a sidecar is asked whether its replica works, until it has.
const WORKING_PERIOD: Duration = Duration::from_millis(250);

/// How long an app's output is withheld while the service starts. An app that crashes in this time
/// is reported once, not for every replica and every attempt.
const WITHHOLD_OUTPUT: Duration = Duration::from_secs(10);

/// Keeps one process alive.
pub(super) struct ProcessMonitor {
    replica: usize,
    /// The phase of its replica.
    phase: watch::Receiver<Phase>,
    /// The status page of its replica's sidecar.
    status: Uri,
    launch: Launch,
    ending: Ending,
    stop_timeout: Duration,
    until: Phase,
    backoff: Backoff,
    shared: Arc<Shared>,
    app: Option<AppState>,
    /// The data directory of the run.
    service: PathBuf,
    /// Whether the loss of its replica's files has been reported.
    has_mentioned_loss: bool,
}

/// What only apps have.
struct AppState {
    instance: PathBuf,
    data: PathBuf,
    copy: Option<ProjectCopy>,
    state: StateType,
    /// Present if the sidecar decides when the app starts and stops.
    control: Option<Control>,
    place: Place,
    /// How long a `Directory` app has to save after SIGTERM.
    stop_grace: Duration,
    /// Its sidecar's data directory, and the label of its version.
    ledger: PathBuf,
    label: String,
    /// Rule 48: a later version's first random numbers have a key that only its sidecar can derive.
    follows_sidecar: bool,
}

enum End {
    Phase,
    Restart(RestartRequest),
    Stop(Stop),
    /// The app cannot use the shared port.
    OwnPort,
    Crash(std::io::Result<std::process::ExitStatus>),
}

impl ProcessMonitor {
    pub(super) fn app(
        version: &Version,
        replica: usize,
        port: u16,
        shared: &Arc<Shared>,
        phase: watch::Receiver<Phase>,
    ) -> Result<Self, CliError> {
        let Version { plan, run, .. } = version;
        Ok(Self {
            replica,
            phase,
            status: status_page(version, replica)?,
            launch: launch::app(version, port, replica, None)?,
            ending: Ending::Input,
            stop_timeout: APP_STOP_TIMEOUT,
            until: Phase::StoppingApps,
            backoff: Backoff::new(false),
            shared: Arc::clone(shared),
            service: run.path().to_owned(),
            has_mentioned_loss: false,
            app: Some(AppState {
                instance: run.replica(replica).instance(),
                data: run.replica(replica).app(),
                follows_sidecar: version.label != INITIAL_VERSION
                    && plan.service.spec.app.state.kind == StateType::Memory,
                copy: run.project_copy(replica),
                state: plan.service.spec.app.state.kind,
                control: plan
                    .has_directory_state()
                    .then(|| Control::of(&run.replica(replica))),
                ledger: run.replica(replica).ledger(),
                label: version.label.clone(),
                place: Place {
                    version: version.clone(),
                    replica,
                    port,
                },
                stop_grace: launch::stop_grace(plan),
            }),
        })
    }

    pub(super) fn sidecar(
        version: &Version,
        replica: usize,
        shared: &Arc<Shared>,
        phase: watch::Receiver<Phase>,
    ) -> Result<Self, CliError> {
        let Version { plan, run, .. } = version;
        let meant_to = plan.faults.get(&replica) == Some(&Fault::Crash);
        Ok(Self {
            replica,
            phase,
            status: status_page(version, replica)?,
            launch: launch::sidecar(plan, run, replica),
            ending: Ending::Signal,
            stop_timeout: SIDECAR_STOP_TIMEOUT,
            until: Phase::StoppingSidecars,
            backoff: Backoff::new(meant_to),
            shared: Arc::clone(shared),
            service: run.path().to_owned(),
            has_mentioned_loss: false,
            app: None,
        })
    }

    /// An error ends the whole run.
    pub(super) async fn run(mut self) -> Result<(), CliError> {
        if self.is_stopped_during_earlier_save().await {
            return Ok(());
        }
        let ended = self.restart_until_stopped().await;
        let ended = ended.inspect_err(|_| self.shared.fail());
        if let Some(app) = self.app.as_ref().filter(|_| self.must_save()) {
            let sync = || StopRecord::sync(&app.ledger, std::slice::from_ref(&app.data));
            if let Err(error) = block_in_place(sync) {
                let text = format!("cannot sync the files of {}: {error}", self.launch.what);
                self.shared.console.warn(text).await;
            }
        }
        ended
    }

    /// Waits for the app of a `byz run` that was killed, which would otherwise be killed as it saves.
    async fn is_stopped_during_earlier_save(&self) -> bool {
        let Some(app) = self.app.as_ref().filter(|it| it.control.is_some()) else {
            return false;
        };
        let started = Instant::now();
        if Saving::is_under_way(&app.ledger) {
            let text = format!("waiting for {} to finish saving", self.launch.what);
            self.shared.console.announce(text).await;
        }
        while Saving::is_under_way(&app.ledger) && started.elapsed() < EARLIER_SAVE_TIMEOUT {
            if self.is_stopped_within(WORKING_PERIOD).await {
                return true;
            }
        }
        false
    }

    async fn restart_until_stopped(&mut self) -> Result<(), CliError> {
        let mut phase = self.phase.clone();
        let mut rebuilds = RebuildBackoff::default();
        loop {
            let mut session = tokio::select! {
                biased;
                session = self.wait_for_start() => session,
                _ = phase.wait_for(|phase| *phase >= self.until) => return Ok(()),
            };
            let mut echo = self.first_echo();
            let (attempt, port) = self.launch.with_shared_port().unzip();
            let port = port.as_ref();
            let launch = attempt.as_deref().unwrap_or(&self.launch);
            let start = |()| Ok(Process::start(launch, &self.shared.console, echo)?);
            let mut process = match self.prepare().await.and_then(start) {
                Ok(process) => process,
                // The cause may pass, as a full disk does.
                Err(error) if self.backoff.has_worked() => {
                    drop(session);
                    if self.is_stopped_after_failed_start(&error).await {
                        return Ok(());
                    }
                    continue;
                }
                Err(error) => return self.give_up(error.to_string(), error).await,
            };
            let mut has_worked = self.backoff.has_worked();
            let end = tokio::select! {
                () = port_fails(port, has_worked) => End::OwnPort,
                end = self.watch(&mut process, &mut echo, session.as_mut(), &mut rebuilds) => end,
                never = self.notice_working(&mut has_worked) => match never {},
            };
            if has_worked || (matches!(end, End::Crash(_)) && self.is_working().await) {
                self.backoff.note_working();
            }
            match end {
                End::Phase => {
                    self.stop_with_replica(process).await;
                    return Ok(());
                }
                End::Restart(wanted) => self.stop_diverged(wanted, process).await,
                End::Stop(how) => self.stop_for_sidecar(how, process, session).await,
                End::OwnPort => {
                    self.abandon(port).await;
                    self.stop(process).await;
                }
                End::Crash(status) => {
                    drop(session);
                    let (how, output) = (describe_exit(&status), process.reap().await);
                    if !has_worked && port.is_some_and(|it| it.has_collided(&output)) {
                        self.abandon(port).await;
                    } else if self.is_stopped_after_crash(&how, &output, echo).await? {
                        return Ok(());
                    }
                }
            }
        }
    }

    async fn stop_with_replica(&self, process: Process) {
        if !self.shared.has_given_up() {
            process.show_output();
        }
        let app = self.app.as_ref();
        if let Some(app) = app.filter(|app| app.state == StateType::Memory) {
            let run = &app.place.version.run;
            self.shared.observe_databases(run, self.replica).await;
        }
        self.stop(process).await;
    }

    fn first_echo(&self) -> Echo {
        match self.app {
            Some(_) if !*self.shared.ready.borrow() => Echo::OnRequest,
            _ => Echo::Immediately,
        }
    }

    async fn is_stopped_after_failed_start(&mut self, error: &CliError) -> bool {
        if !self.mention_loss().await {
            let text = format!("cannot restart {} yet: {error}", self.launch.what);
            self.shared.console.warn(text).await;
        }
        let pause = self.backoff.crashed(Instant::now()).unwrap_or_default();
        self.is_stopped_within(pause).await
    }

    /// Tells whether the replica's files are gone. Its sidecar's monitor reports that once.
    async fn mention_loss(&mut self) -> bool {
        let loss = Loss::of(&self.service, self.replica);
        let is_known = std::mem::replace(&mut self.has_mentioned_loss, loss.is_some());
        if let Some(Loss { cause, next, .. }) = loss.filter(|_| self.app.is_none() && !is_known) {
            let text = format!("{cause}\n  next: {next}");
            self.shared.console.warn(text).await;
        }
        self.has_mentioned_loss
    }

    async fn is_stopped_after_crash(
        &mut self,
        how: &str,
        output: &Transcript,
        echo: Echo,
    ) -> Result<bool, CliError> {
        self.mention_loss().await;
        Ok(match self.crashed(how, output, echo).await? {
            Some(pause) => self.is_stopped_within(pause).await,
            None => true,
        })
    }

    async fn stop(&self, process: Process) {
        if self.must_save() {
            return self.stop_for_sidecar(Stop::Kill, process, None).await;
        }
        let now = wait_for_killing(self.phase.clone());
        process.stop(self.ending, self.stop_timeout, now).await;
    }

    async fn abandon(&self, port: Option<&SharedPort>) {
        if port.is_some_and(SharedPort::abandon) {
            self.shared.console.warn(FALLBACK.to_owned()).await;
        }
    }

    async fn is_stopped_within(&self, pause: Duration) -> bool {
        let mut phase = self.phase.clone();
        let stopped = timeout(pause, phase.wait_for(|phase| *phase >= self.until));
        stopped.await.is_ok()
    }

    /// A version on trial proves nothing yet: its crashes must fail the switch.
    async fn is_working(&self) -> bool {
        !self.shared.expects_crashes() && is_working(&self.status).await
    }

    async fn notice_working(&self, has_worked: &mut bool) -> Infallible {
        while !*has_worked {
            tokio::time::sleep(WORKING_PERIOD).await;
            *has_worked = self.is_working().await;
        }
        std::future::pending().await
    }

    fn control(&self) -> Option<&Control> {
        self.app.as_ref()?.control.as_ref()
    }

    /// Returns at once, unless a sidecar decides when the process starts. Runs its commands meanwhile.
    async fn wait_for_start(&self) -> Option<Session> {
        if self.app.as_ref().is_some_and(|app| app.follows_sidecar) {
            sidecar_responds(&self.status).await;
        }
        let (control, app) = (self.control()?, self.app.as_ref()?);
        loop {
            let session = control.wait_for_start().await;
            if !session.is_command() {
                return Some(session);
            }
            match self.prepare().await {
                Ok(()) => Box::pin(app.place.run(control, session)).await,
                Err(error) => self.shared.console.warn(error.to_string()).await,
            }
        }
    }

    async fn stop_diverged(&self, wanted: RestartRequest, process: Process) {
        let RestartRequest {
            why, without_data, ..
        } = wanted;
        let text = format!("{} has diverged; restarting it: {why}", self.launch.what);
        self.shared.console.announce(text).await;
        let now = wait_for_killing(self.phase.clone());
        process.stop(self.ending, RESTART_TIMEOUT, now).await;
        if let Some(app) = self.app.as_ref().filter(|_| without_data) {
            let home = app.copy.as_ref().map(ProjectCopy::home_layer);
            let home = home.filter(|it| !is_empty(it));
            for data in home.iter().chain([&app.data]) {
                let aside = match quarantine(data, SystemTime::now()) {
                    Ok(aside) => aside,
                    // The sidecar refuses this data, and asks again.
                    Err(error) => return self.shared.console.warn(error.to_string()).await,
                };
                let text = format!("its data was moved to {}", aside.display());
                self.shared.console.announce(text).await;
                if let Err(error) = block_in_place(|| prune(data)) {
                    let text = format!("cannot remove old data of {}: {error}", self.launch.what);
                    self.shared.console.warn(text).await;
                }
            }
        }
    }

    /// Whether the replica was told to stop, but not at once, and its `Directory` app has served. The
    /// files of one that is starting or replaying are restored again anyway.
    fn must_save(&self) -> bool {
        let has_served = |it: &AppState| has_served_files(&it.ledger, &it.label);
        (Phase::StoppingSidecars..Phase::Killing).contains(&*self.phase.borrow())
            && self.control().is_some()
            && self.app.as_ref().is_some_and(has_served)
    }

    /// Ends an app as its sidecar asks. The app may have writes only in its memory, so during an
    /// orderly stop it gets SIGTERM and its whole grace period, even if the sidecar has left.
    async fn stop_for_sidecar(
        &self,
        how: Stop,
        mut process: Process,
        mut session: Option<Session>,
    ) {
        let grace = match (how, &self.app) {
            (Stop::Terminate(grace), _) => Some(grace),
            (Stop::Kill, Some(app)) if self.must_save() => {
                session = None;
                Some(app.stop_grace)
            }
            (Stop::Kill, _) => None,
        };
        let (Some(grace), Some(control)) = (grace, self.control()) else {
            process.reap().await;
            return;
        };
        let record = (self.app.as_ref()).and_then(|it| StopRecord::begin(&it.ledger));
        let is_killed = async {
            if let Some(open) = &mut session {
                open.stop_wanted().await;
                session = None;
            }
            if self.must_save() {
                wait_for_killing(self.phase.clone()).await;
            }
        };
        let exit = tokio::select! {
            exit = process.terminate(grace, control.wait_for_exit()) => Some(exit),
            () = is_killed => None,
        };
        process.reap().await;
        let has_exited = matches!(&exit, Some(Ok(status)) if !was_killed(status));
        let is_settled = has_exited && block_in_place(|| control.settle_files());
        let is_clean = is_settled && matches!(&exit, Some(Ok(Ok(it))) if is_orderly(*it));
        // An app that something else has killed may have died before the signal.
        if let Some(record) = record.filter(|_| has_exited || !matches!(exit, Some(Ok(_)))) {
            record.finish(is_clean);
        }
        let what = &self.launch.what;
        let Some(session) = session else {
            let is_harmless = |it: &AppState| StopRecord::has_nothing_to_save(&it.ledger);
            let how = match exit {
                _ if self.app.as_ref().is_some_and(is_harmless) => return,
                Some(Ok(Ok(status))) if !is_orderly(status) => describe_exit(&Ok(status)),
                Some(Err(_)) => "was killed at the end of --stop-grace".to_owned(),
                _ => return,
            };
            let text = format!("after SIGTERM, {what} {how}, so it may not have saved its state");
            return self.shared.console.warn(text).await;
        };
        match exit {
            Some(Ok(status)) if was_killed(&status) => {
                let text = format!("{what} was killed while it shut down; restarting it");
                self.shared.console.announce(text).await;
            }
            _ if is_clean => session.reply(APP_TERMINATED).await,
            Some(Ok(Ok(status))) if !is_orderly(status) => session.reply_failure(status).await,
            Some(Ok(_)) => session.reply(APP_FAILED).await,
            Some(Err(_)) => session.reply(APP_OVERDUE).await,
            None => {}
        }
    }

    /// Waits until the process exits or is to be stopped, and shows its output when that is due.
    async fn watch(
        &self,
        process: &mut Process,
        echo: &mut Echo,
        session: Option<&mut Session>,
        rebuilds: &mut RebuildBackoff,
    ) -> End {
        let (mut phase, mut ready) = (self.phase.clone(), self.shared.ready.clone());
        let mut started = pin!(timeout(WITHHOLD_OUTPUT, async {
            // The sender is dropped when the run stops, which is no reason to show anything.
            if ready.wait_for(|ready| *ready).await.is_err() {
                std::future::pending::<()>().await;
            }
        }));
        let mut wanted = pin!(self.end_wanted(session, rebuilds));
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
        let conflicts = match &app.copy {
            None => Vec::new(),
            Some(copy) if app.state == StateType::Memory => {
                self.mention_files(copy, &app.instance).await;
                let Version { plan, run, .. } = &app.place.version;
                let inputs = format!("{:?} {:?}", plan.command.words(), digests(plan, run.path()));
                block_in_place(|| copy.reset_for_replay())?;
                block_in_place(|| copy.record_inputs(&inputs))?;
                Vec::new()
            }
            Some(copy) if app.state == StateType::Directory => {
                block_in_place(|| copy.discard_layers())?;
                Vec::new()
            }
            Some(copy) => block_in_place(|| copy.update())?,
        };
        if !conflicts.is_empty() {
            let paths: Vec<_> = conflicts.iter().map(|path| path.display()).collect();
            let (what, paths) = (&self.launch.what, summary(&paths));
            let text = format!("{what} keeps its own version of these edited files: {paths}");
            self.shared.console.warn(text).await;
        }
        Ok(renew_instance(&app.instance)?)
    }

    /// Says once in a run that a `Memory` app has written files, which are about to be reset.
    async fn mention_files(&self, copy: &ProjectCopy, instance: &Path) {
        let told = &self.shared.has_mentioned_files;
        if !told.load(Ordering::Relaxed)
            && let Some(file) = block_in_place(|| copy.written_after(instance))
            && !told.swap(true, Ordering::Relaxed)
        {
            let text = format!(
                "the app has written files, such as {}, which --state memory resets at every \
                 start; the earlier ones are kept in {}\n  next: if they hold its state, use \
                 --state directory; `byz doctor` checks that, and --switch converts this service",
                foreign::line(file.display()),
                copy.directory().display(),
            );
            self.shared.console.announce(text).await;
        }
    }

    /// Waits until the sidecar of an app wants it stopped or restarted.
    async fn end_wanted(
        &self,
        session: Option<&mut Session>,
        rebuilds: &mut RebuildBackoff,
    ) -> End {
        match (session, &self.app) {
            (Some(session), _) => End::Stop(session.stop_wanted().await),
            (None, Some(_)) => End::Restart(self.restart_due(&self.status, rebuilds).await),
            (None, None) => std::future::pending().await,
        }
    }

    /// Waits until a restart is wanted and due. Meanwhile the app keeps running, unused, and the
    /// sidecar is asked again: it may no longer want one.
    async fn restart_due(&self, status: &Uri, rebuilds: &mut RebuildBackoff) -> RestartRequest {
        loop {
            let wanted = wants_restart(status, rebuilds).await;
            if !wanted.was_outvoted {
                return wanted;
            }
            let now = tokio::time::Instant::now();
            if let Some(pause) = rebuilds.schedule(now).filter(|pause| !pause.is_zero()) {
                let (what, pause) = (&self.launch.what, humantime::format_duration(pause));
                let text = format!("{what} has diverged again; the next rebuild is in {pause}");
                self.shared.console.announce(text).await;
            }
            if rebuilds.take_due(now) {
                return wanted;
            }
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
            let text = format!("{what} {how}\n{output}  log: {log}");
            let is_final = false;
            self.shared
                .note_crash(self.replica, Crash { text, is_final });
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
        let error = CliError::from(RunError::Crashing {
            what: what.clone(),
            count: self.backoff.count(),
            how: how.to_owned(),
            output: output.to_string(),
            log: self.launch.log.clone(),
            next,
        });
        let report = match echo {
            Echo::Immediately => error.to_string(),
            // The other apps usually fail in the same way, and the final error has the output.
            Echo::OnRequest => format!("{what} cannot start (log: {log})"),
        };
        self.give_up(report, error).await.map(|()| None)
    }

    /// Ends the run with `error` if too many replicas are gone, and otherwise prints `report`.
    async fn give_up(&self, report: String, error: CliError) -> Result<(), CliError> {
        let (text, is_final) = (error.to_string(), true);
        if self
            .shared
            .note_crash(self.replica, Crash { text, is_final })
        {
            return Err(error);
        }
        let text = format!("{report}\n  the other replicas continue without it");
        self.shared.console.announce(text).await;
        Ok(())
    }
}

/// Returns when an app with the shared port must start again with its own, as all replicas then do.
async fn port_fails(port: Option<&SharedPort>, has_worked: bool) {
    let Some(port) = port else {
        return std::future::pending().await;
    };
    tokio::select! {
        () = port.abandoned() => {}
        true = port.is_unsuitable(), if !has_worked => {}
    }
}

fn status_page(version: &Version, replica: usize) -> Result<Uri, CliError> {
    let port = version.plan.port_of(replica) + 2;
    parse_url(&format!("http://127.0.0.1:{port}/status"))
}

async fn wait_for_killing(mut phase: watch::Receiver<Phase>) {
    // The sender outlives all monitors.
    let _ = phase.wait_for(|phase| *phase >= Phase::Killing).await;
}
