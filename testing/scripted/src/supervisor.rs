//! Starts, restarts and stops the sidecar and the app of one replica, as `byz run` does.

use std::cell::{Cell, RefCell};
use std::fs;
use std::io::Write as _;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::pin::Pin;
use std::rc::{Rc, Weak};
use std::sync::Arc;
use std::time::Duration;

use byzantine_adversary::{Fault, Seed};
use byzantine_base::config::Config;
use byzantine_base::runtime::interposer::{Honest, Interposer};
use byzantine_base::telemetry::status::Status;
use byzantine_executor::{
    APP_FAILED, APP_OVERDUE, APP_TERMINATED, RebuildBackoff, START_APP, TERMINATE_APP,
};
use byzantine_harness::exchange::Http;
use byzantine_status::Cause;
use byzantine_store::{StopRecord, has_served_files};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::UnixStream;
use tokio::sync::{Notify, oneshot, watch};
use tokio::time::{Instant, sleep, timeout};

use crate::app::{Faults, Process};
use crate::clock::Machine;

/// The pause before a process that has ended is started again.
const RESTART_PAUSE: Duration = Duration::from_millis(250);

/// How long the supervisor takes to notice that an app has exited.
const REAPING: Duration = Duration::from_millis(30);

/// How often a sidecar is asked whether its app must be restarted.
const POLL: Duration = Duration::from_secs(1);

/// A running app, which returns its exit code.
type Running = Pin<Box<dyn Future<Output = u8>>>;

pub(crate) type Program = Rc<dyn Fn(Process) -> Running>;

pub(crate) struct Supervisor {
    pub(crate) config: Config,
    pub(crate) directory: PathBuf,
    pub(crate) program: Program,
    pub(crate) faults: Faults,
    pub(crate) fault: Option<Fault>,
    pub(crate) log: Arc<fs::File>,
    pub(crate) signals: Signals,
}

/// How a test reaches the two processes.
#[derive(Default)]
pub(crate) struct Signals {
    pub(crate) kill_sidecar: Notify,
    pub(crate) kill_app: Notify,
    /// Set for an orderly stop of the replica.
    pub(crate) stop: watch::Sender<bool>,
    pub(crate) sidecar: RefCell<Weak<Machine>>,
    pub(crate) is_app_running: Cell<bool>,
}

impl Supervisor {
    /// Returns after an orderly stop. Dropping it kills both processes.
    pub(crate) async fn run(&self) {
        let (ended, has_ended) = watch::channel(false);
        let sidecar = async {
            self.keep_sidecar().await;
            ended.send_replace(true);
        };
        tokio::join!(sidecar, self.keep_app(has_ended));
    }

    fn is_stopping(&self) -> bool {
        *self.signals.stop.borrow()
    }

    fn announce(&self, text: &str) {
        writeln!(&*self.log, "{text}").unwrap();
    }

    async fn keep_sidecar(&self) {
        while !self.is_stopping() {
            let (config, mut stop) = (self.config.clone(), self.signals.stop.subscribe());
            let honest = || -> Box<dyn Interposer> { Box::new(Honest) };
            let interposer = self.fault.map_or_else(honest, |fault| {
                byzantine_adversary::interposer(fault, Seed(1))
            });
            let (tell, ended) = oneshot::channel();
            let log = tracing_subscriber::fmt()
                .with_ansi(false)
                .without_time()
                .with_target(false);
            let machine = Machine::start(log.with_writer(Arc::clone(&self.log)).into(), async {
                let stop = async move { drop(stop.wait_for(|is_sent| *is_sent).await) };
                let served = Box::pin(byzantine_sidecar::sidecar::serve_until(
                    config, interposer, stop,
                ));
                drop(tell.send(served.await));
            });
            self.signals.sidecar.replace(Rc::downgrade(&machine));
            tokio::select! {
                () = self.signals.kill_sidecar.notified() => self.announce("the sidecar was killed"),
                ended = ended => if let Ok(Err(error)) = ended {
                    self.announce(&format!("the sidecar has failed: {error}"));
                },
            }
            drop(machine);
            if !self.is_stopping() {
                sleep(RESTART_PAUSE).await;
            }
        }
    }

    async fn keep_app(&self, mut has_sidecar_ended: watch::Receiver<bool>) {
        let mut ended = async || drop(has_sidecar_ended.wait_for(|has_ended| *has_ended).await);
        let mut rebuilds = RebuildBackoff::default();
        loop {
            if let Some(settings) = &self.config.directory {
                tokio::select! {
                    biased;
                    () = ended() => return,
                    control = start_wanted(&settings.control) => self.run_on(control, settings.stop_grace).await,
                }
            } else {
                let (mut app, _sigterm) = self.start_app();
                let moves_data = tokio::select! {
                    code = &mut app => { self.announce(&format!("the app has exited with {code}")); false }
                    moves_data = self.restart_wanted(&mut rebuilds) => moves_data,
                    () = ended() => return,
                };
                drop(app);
                if moves_data {
                    self.move_data();
                }
                sleep(RESTART_PAUSE).await;
            }
        }
    }

    /// The app returns 137 if the test kills it.
    fn start_app(&self) -> (Pin<Box<impl Future<Output = u8>>>, watch::Sender<bool>) {
        let (directory, starts) = (
            self.directory.join("app"),
            format!("starts-{}", self.config.replica),
        );
        fs::create_dir_all(&directory).unwrap();
        self.faults.add(&starts);
        fs::write(
            self.directory.join("instance"),
            self.faults.count(&starts).to_string(),
        )
        .unwrap();
        let (sigterm, received) = watch::channel(false);
        let app = (self.program)(Process {
            replica: self.config.replica,
            kind: format!("{:?}", self.config.app.state.kind),
            directory,
            address: self.config.app.address.parse::<SocketAddr>().unwrap(),
            faults: self.faults.clone(),
            sigterm: received,
        });
        let running = async {
            let _running = Raised::new(&self.signals.is_app_running);
            tokio::select! {
                biased;
                () = self.signals.kill_app.notified() => KILLED,
                code = app => code,
            }
        };
        (Box::pin(running), sigterm)
    }

    /// Runs a `Directory` app for as long as its sidecar wants.
    async fn run_on(&self, mut control: UnixStream, grace: Duration) {
        let (mut app, sigterm) = self.start_app();
        let wanted = tokio::select! {
            code = &mut app => {
                drop(app);
                // Meanwhile the sidecar may ask for a stop, and gets no reply.
                sleep(REAPING).await;
                drop(control);
                self.announce(&format!("the app has exited with {code}"));
                return sleep(RESTART_PAUSE).await;
            }
            wanted = termination_wanted(&mut control) => wanted,
        };
        let data = &self.config.data;
        let must_save = || self.is_stopping() && has_served_files(data, self.config.app.label());
        let Some(grace) = wanted.or_else(|| must_save().then_some(grace)) else {
            return;
        };
        let record = StopRecord::begin(data);
        sigterm.send_replace(true);
        let is_killed = async {
            termination_wanted(&mut control).await;
            if must_save() {
                std::future::pending::<()>().await;
            }
        };
        let reply = tokio::select! {
            biased;
            exit = timeout(grace, app) => match exit {
                Ok(KILLED) => return,
                Ok(0) => vec![APP_TERMINATED],
                Ok(code) => [&[APP_FAILED], code.to_string().as_bytes()].concat(),
                Err(_) => vec![APP_OVERDUE],
            },
            () = is_killed => return,
        };
        if let Some(record) = record {
            record.finish(reply == [APP_TERMINATED]);
        }
        // The sidecar may have left.
        drop(control.write_all(&reply).await);
    }

    /// Waits until the sidecar wants its app restarted. Returns true if the data must go.
    async fn restart_wanted(&self, rebuilds: &mut RebuildBackoff) -> bool {
        let (http, url) = (
            Http::default(),
            format!("http://{}/status", self.config.listen.admin),
        );
        loop {
            sleep(POLL).await;
            let Ok(page) = http.get(&url, POLL).await else {
                continue;
            };
            let status: Status = serde_json::from_slice(&page.body).unwrap();
            let (app, now) = (&status.app, Instant::now());
            if app.healthy {
                rebuilds.agrees(now);
            }
            if !app.diverged || app.replay_mismatch {
                continue;
            }
            let was_outvoted = app.data_differ || status.causes().contains(&Cause::Outvoted);
            if was_outvoted {
                rebuilds.schedule(now);
            }
            if !was_outvoted || rebuilds.take_due(now) {
                self.announce(&format!(
                    "the app has diverged; restarting it: {}",
                    app.detail
                ));
                return app.data_differ;
            }
        }
    }

    fn move_data(&self) {
        let starts = self
            .faults
            .count(&format!("starts-{}", self.config.replica));
        let aside = self.directory.join(format!("app.differs-{starts}"));
        fs::rename(self.directory.join("app"), &aside).unwrap();
        self.announce(&format!("its data was moved to {}", aside.display()));
    }
}

/// The exit code after SIGKILL.
const KILLED: u8 = 137;

/// Keeps a flag set until it is dropped.
struct Raised<'a>(&'a Cell<bool>);

impl<'a> Raised<'a> {
    fn new(flag: &'a Cell<bool>) -> Self {
        flag.set(true);
        Self(flag)
    }
}

impl Drop for Raised<'_> {
    fn drop(&mut self) {
        self.0.set(false);
    }
}

async fn start_wanted(socket: &std::path::Path) -> UnixStream {
    loop {
        if let Ok(mut control) = UnixStream::connect(socket).await
            && control
                .read_u8()
                .await
                .is_ok_and(|command| command == START_APP)
        {
            return control;
        }
        sleep(Duration::from_millis(20)).await;
    }
}

/// The grace period, or `None` if the sidecar has closed the connection.
async fn termination_wanted(control: &mut UnixStream) -> Option<Duration> {
    let mut milliseconds = 0;
    loop {
        match control.read_u8().await.ok()? {
            TERMINATE_APP => return Some(Duration::from_millis(milliseconds)),
            digit => milliseconds = milliseconds * 10 + u64::from(digit - b'0'),
        }
    }
}
