//! The service of a run, and what can be done to its processes.

use std::cell::Cell;
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::time::{Duration, Instant};
use std::{fs, io};

use byzantine_harness::exchange::Http;
use byzantine_harness::service::Part;
use byzantine_harness::{Launch, Service, group};
use futures_util::future::join_all;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde_json::Value;

use crate::Checked;
use crate::app::CODE;
use crate::clients::Clients;
use crate::exercised::Exercised;
use crate::losses::Losses;
use crate::machine::Machine;
use crate::schedule::{REPLICAS, Schedule};
use crate::script::{Id, Script};
use crate::setup::Setup;
use crate::volumes::Volume;

const PAGE_TIMEOUT: Duration = Duration::from_secs(2);
const STOP_TIMEOUT: Duration = Duration::from_mins(1);

/// By then `byz run` has been started, and has written its process id.
const LAUNCHED: Duration = Duration::from_secs(5);

pub(crate) struct World {
    pub(crate) service: Service,
    pub(crate) clients: Rc<Clients>,
    pub(crate) script: Script,
    pub(crate) machine: Machine,
    pub(crate) setup: Setup,
    pub(crate) exercised: Exercised,
    /// How long the service may take to recover.
    pub(crate) patience: Duration,
    /// An acknowledged write that kills replays, which an administrator may void.
    pub(crate) voidable: Cell<Option<Id>>,
    pub(crate) losses: Losses,
    /// What the service did wrong without ending the run. Each fails it.
    pub(crate) violations: Vec<String>,
    pub(crate) has_skipped_time: bool,
    /// Whether `--replay report` was advised. It stays, and lets any later replay lose a write.
    pub(crate) accepts_differences: bool,
    /// For an administrator's choices.
    pub(crate) random: fastrand::Rng,
    /// A replica that is silent or tries another version. Nothing is expected of it.
    absent: Option<u8>,
    /// Whether it is started with `--fault mute`.
    is_mute: bool,
    /// After `service`, whose processes must end first.
    volumes: Vec<Volume>,
    launch: Launch,
    app_timeout: &'static str,
    /// When `byz run` was last started, and how much had been printed before.
    started: (Instant, usize),
    http: Http,
}

/// Whether a condition came true in time.
pub(crate) async fn within(limit: Duration, mut holds: impl AsyncFnMut() -> bool) -> bool {
    let started = Instant::now();
    while !holds().await {
        if started.elapsed() > limit {
            return false;
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    true
}

/// For a failure of the run's own tools, which says nothing about the service.
pub(crate) fn harness<T>(result: io::Result<T>) -> Checked<T> {
    result.map_err(|error| format!("the harness failed: {error}"))
}

fn write_manifest(setup: &Setup, script: &Script, timeout: &str) -> String {
    let file = script.directory().with_file_name("service.json");
    let manifest = setup.manifest(script.directory(), timeout);
    fs::write(&file, manifest.to_string()).expect("the run's directory is writable");
    file.display().to_string()
}

fn project_beside(script: &Script) -> PathBuf {
    script.directory().with_file_name("project")
}

/// Returns the option that names it, or says that there is none.
fn create_project(setup: &Setup, script: &Script) -> String {
    if !setup.has_project {
        return "--no-project".to_owned();
    }
    let project = project_beside(script);
    let created = fs::create_dir(&project).and_then(|()| fs::write(project.join(CODE), "first"));
    created.expect("the run's directory is writable");
    format!("--project={}", project.display())
}

impl World {
    pub(crate) async fn start(schedule: &Schedule, directory: &Path, patience: Duration) -> Self {
        let (setup, app_timeout) = (schedule.setup.clone(), schedule.app_timeout());
        let script = Script::new(&directory.join("script"));
        fs::create_dir(script.directory()).expect("the run's directory is writable");
        let manifest = write_manifest(&setup, &script, app_timeout);
        let launch = Launch::command(&[])
            .with_options(&["-f", &manifest, "--log-level", "info"])
            .with_options(&[&create_project(&setup, &script)])
            .in_directory(directory);
        let service = launch.clone().start().await;
        Self {
            clients: Clients::new(&service, &setup, schedule.seed).into(),
            service,
            script,
            machine: Machine::new(directory),
            setup,
            exercised: Exercised::of_run(directory),
            patience,
            voidable: Cell::default(),
            losses: Losses::default(),
            violations: Vec::new(),
            absent: None,
            is_mute: false,
            has_skipped_time: false,
            accepts_differences: false,
            random: fastrand::Rng::with_seed(!schedule.seed),
            volumes: Vec::new(),
            launch,
            app_timeout,
            started: (Instant::now(), 0),
            http: Http::default(),
        }
    }

    /// Ends all processes, and leaves the service's files in the run's directory.
    pub(crate) fn abandon(mut self) {
        self.service.kill_everything();
        self.volumes.clear();
        // Dropping it would delete them.
        std::mem::forget(self.service);
    }

    /// Writes the changes of the setup to the manifest.
    pub(crate) fn edit_manifest(&self) {
        write_manifest(&self.setup, &self.script, self.app_timeout);
    }

    pub(crate) fn project(&self) -> PathBuf {
        project_beside(&self.script)
    }

    /// The replicas that must recover, and whose writes count.
    pub(crate) fn present(&self) -> Vec<u8> {
        let all = REPLICAS.into_iter();
        all.filter(|it| Some(*it) != self.absent).collect()
    }

    pub(crate) fn set_absent(&mut self, replica: Option<u8>) {
        self.absent = replica;
        self.clients.avoid(replica);
    }

    /// Restarts the service with a replica that hears everything, and tells its peers nothing.
    pub(crate) async fn mute(&mut self, replica: u8) -> Checked {
        self.set_absent(Some(replica));
        self.is_mute = true;
        self.restart(&[]).await
    }

    pub(crate) fn muted(&self) -> Option<u8> {
        self.absent.filter(|_| self.is_mute)
    }

    /// Makes a sidecar stand still, so that it does not answer `byz` either.
    pub(crate) fn freeze(&mut self, replica: u8) {
        self.set_absent(Some(replica));
        self.signal(&[replica], Part::Sidecar, Signal::SIGSTOP);
    }

    /// A mute replica speaks again from the next start on.
    pub(crate) fn end_silence(&mut self) {
        if let Some(replica) = self.absent {
            self.signal(&[replica], Part::Sidecar, Signal::SIGCONT);
        }
        self.set_absent(None);
        self.is_mute = false;
    }

    /// Stops `byz run` as Ctrl-C does, if it still runs.
    pub(crate) async fn stop(&mut self) -> Checked {
        self.interrupt().await?;
        self.service.kill_everything();
        Ok(())
    }

    /// The part of [`Self::stop`] during which clients can go on.
    pub(crate) async fn interrupt(&self) -> Checked {
        if let Some(run) = self.run() {
            // It may have ended a moment ago.
            let _ = kill(run, Signal::SIGINT);
            if !within(STOP_TIMEOUT, async || !group::is_alive(run)).await {
                return Err(format!("byz run does not stop within {STOP_TIMEOUT:?}"));
            }
        }
        Ok(())
    }

    /// Gives `byz run` these options at every later start.
    pub(crate) fn keep_options(&mut self, options: &[&str]) {
        self.launch = self.launch.clone().with_options(options);
    }

    /// The same for an environment variable.
    pub(crate) fn keep_variable(&mut self, name: &'static str, value: &str) {
        self.launch = self.launch.clone().with_variable(name, value);
    }

    /// Starts `byz run` with more options, and waits for no replica.
    pub(crate) async fn spawn(&mut self, options: &[&str]) {
        let mut launch = self.launch.clone().with_options(options);
        if let Some(replica) = self.muted() {
            launch = launch.with_options(&["--fault", &format!("{replica}=mute")]);
        }
        self.service.reconfigure(launch);
        self.started = (Instant::now(), self.service.console().len());
        self.service.spawn();
        within(LAUNCHED, async || self.run().is_some()).await;
    }

    pub(crate) async fn restart(&mut self, options: &[&str]) -> Checked {
        self.stop().await?;
        self.spawn(options).await;
        Ok(())
    }

    /// What `byz run` has printed since it was last started.
    pub(crate) fn printed(&self) -> String {
        self.service
            .console()
            .get(self.started.1..)
            .unwrap_or_default()
            .to_owned()
    }

    /// `byz run` stops restarting a process that crashes often, which a run's own kills can cause.
    pub(crate) fn has_given_up(&self) -> bool {
        self.started.0.elapsed() > LAUNCHED
            && (self.run().is_none()
                || self
                    .printed()
                    .contains("the other replicas continue without it"))
    }

    pub(crate) fn run(&self) -> Option<Pid> {
        group::in_file(&self.service.data().with_file_name("run.pid"))
    }

    /// Signals those of the processes that run, and returns them.
    pub(crate) fn signal(&self, replicas: &[u8], part: Part, signal: Signal) -> Vec<Pid> {
        let running = replicas.iter().filter_map(|it| self.service.pid(*it, part));
        let mut running: Vec<_> = running.collect();
        running.retain(|pid| kill(*pid, signal).is_ok());
        running
    }

    /// `Null` while a replica does not respond. Untyped, since it may be of another release.
    pub(crate) async fn status(&self, replica: u8) -> Value {
        let url = format!("{}/status", self.service.administration(replica));
        let page = self.http.get(&url, PAGE_TIMEOUT).await.ok();
        page.and_then(|it| serde_json::from_slice(&it.body).ok())
            .unwrap_or_default()
    }

    /// Whether a sidecar has a status, or says that it waits for disk space.
    pub(crate) async fn is_up(&self, replica: u8) -> bool {
        let url = format!("{}/status", self.service.administration(replica));
        let page = self.http.get(&url, PAGE_TIMEOUT).await;
        page.is_ok_and(|it| {
            let is_paused = String::from_utf8_lossy(&it.body).contains("the disk is full");
            it.status == 200 || is_paused
        })
    }

    pub(crate) async fn statuses(&self, replicas: &[u8]) -> Vec<Value> {
        join_all(replicas.iter().map(|it| self.status(*it))).await
    }

    pub(crate) async fn are_ready(&self, replicas: &[u8]) -> bool {
        self.statuses(replicas)
            .await
            .iter()
            .all(|it| it["ready"] == true)
    }

    pub(crate) fn ledger(&self, replica: u8) -> PathBuf {
        self.service.replica_directory(replica).join("ledger")
    }

    /// Puts every ledger of the stopped service on a volume of its own.
    pub(crate) fn mount_volumes(&mut self, megabytes: u32) -> Checked {
        for replica in &REPLICAS[self.volumes.len()..] {
            let volume = Volume::mount(&self.ledger(*replica), megabytes);
            self.volumes.push(harness(volume)?);
        }
        Ok(())
    }

    pub(crate) fn volume(&self, replica: u8) -> &Volume {
        &self.volumes[usize::from(replica)]
    }

    /// Restarts the service with one replica that has lost its ledger and its app's data.
    pub(crate) async fn rebuild(&mut self, replica: u8) -> Checked {
        self.stop().await?;
        let app = self.service.replica_directory(replica).join("app");
        let entries = [self.ledger(replica), app].map(fs::read_dir);
        for entry in entries.into_iter().flatten().flatten() {
            let path = harness(entry)?.path();
            harness(if path.is_dir() {
                fs::remove_dir_all(path)
            } else {
                fs::remove_file(path)
            })?;
        }
        self.spawn(&[]).await;
        Ok(())
    }
}
