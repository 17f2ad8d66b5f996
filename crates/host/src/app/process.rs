//! One process: started in a group of its own, its output collected, ended with all it started.

use std::ffi::OsString;
use std::io;
use std::os::unix::process::ExitStatusExt as _;
use std::path::PathBuf;
use std::process::{ExitStatus, Stdio};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use byzantine_executor::REPLAY_MARK;
use nix::sys::signal::{Signal, kill, killpg};
use nix::unistd::Pid;
use tokio::process::{Child, ChildStdin, Command};
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::error::Elapsed;

use super::AppError;
use super::log_file::LogFile;
use super::output_pipe::{OutputPipe, PIPES_FILE};
use super::refusals::{self, Refusals};
use super::shared_port::SharedPort;
use super::transcript::Transcript;
use crate::console::{Console, Label};

/// The most lines that are withheld; a process that prints more is shown from then on.
const MAX_WITHHELD: usize = 1000;

/// How long output may still come after the end of a process, from what it left behind.
const LAST_OUTPUT: Duration = Duration::from_millis(500);

/// What to start.
pub struct Launch {
    /// For messages, such as `the app of replica 2`.
    pub what: String,
    /// The prefix of the process's lines on the console.
    pub label: Label,
    /// The executable file to run.
    pub program: PathBuf,
    /// The command-line arguments, without the program's name.
    pub arguments: Vec<OsString>,
    /// The names and values of the environment variables to set.
    pub environment: Vec<(String, String)>,
    /// The working directory of the process.
    pub directory: PathBuf,
    /// The file that receives the output of the process.
    pub log: PathBuf,
    /// For an app whose sidecar marks its output: the label of what it prints in a replay.
    pub replay_label: Option<Label>,
    /// Lines that contain one of these go only to the log file.
    pub log_only: &'static [&'static str],
    /// For an app: how to start it instead, so that it sees the same port as the other replicas'.
    pub shared_port: Option<(Arc<Self>, SharedPort)>,
    /// How writes that the confinement refuses become known.
    pub refusals: Refusals,
}

impl Launch {
    /// Starts it in a process group of its own.
    pub fn command(&self) -> Command {
        let mut command = Command::new(&self.program);
        command
            .args(&self.arguments)
            .envs(self.environment.iter().cloned());
        command
            .current_dir(&self.directory)
            .process_group(0)
            .kill_on_drop(true);
        command
    }

    /// The start with the shared port, unless that has failed.
    pub fn with_shared_port(&self) -> Option<(Arc<Self>, SharedPort)> {
        self.shared_port
            .clone()
            .filter(|(_, port)| !port.is_abandoned())
    }
}

/// A running process. It ends when its standard input ends, if it is one of ours.
pub struct Process {
    child: Child,
    group: Pid,
    stdin: Option<ChildStdin>,
    sink: Arc<Mutex<Sink>>,
    /// They read its output and its refusals.
    readers: Vec<JoinHandle<()>>,
    has_ended: watch::Sender<bool>,
    /// How long a drop waits for the guard.
    drop_timeout: Option<Duration>,
}

/// When the output of a process appears on the console. It always goes to the log file at once.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Echo {
    /// From the start of the process on.
    Immediately,
    /// From [`Process::show_output`] on.
    OnRequest,
}

impl Process {
    /// Spawns the process in a new group, and collects the output for the log and the console.
    pub fn start(launch: &Launch, console: &Console, echo: Echo) -> Result<Self, AppError> {
        let failed = |source: io::Error| AppError::Spawn {
            what: launch.what.clone(),
            source,
        };
        let log = LogFile::open(&launch.log).map_err(failed)?;
        let (output, stdout) = OutputPipe::new().map_err(failed)?;
        let (errors, stderr) = OutputPipe::new().map_err(failed)?;
        let (mut pipes, file) = ([output, errors], launch.log.with_file_name(PIPES_FILE));
        if launch.replay_label.is_some() {
            // A full disk must not keep the app from starting.
            let _ = OutputPipe::request_marks(&mut pipes, &file);
        }
        let table = launch.refusals.renew();
        let mut command = launch.command();
        command.stdin(Stdio::piped()).stdout(stdout).stderr(stderr);
        let mut child = command.spawn().map_err(failed)?;
        let id = child.id().and_then(|id| i32::try_from(id).ok());
        let group = Pid::from_raw(id.expect("a process that was not waited for has an id"));
        let sink = Arc::new(Mutex::new(Sink {
            console: console.clone(),
            label: launch.label.clone(),
            replay_label: launch.replay_label.clone(),
            log,
            log_only: launch.log_only,
            prints_refusals: matches!(launch.refusals, Refusals::Printed),
            transcript: Transcript::default(),
            withheld: (echo == Echo::OnRequest).then(Vec::new),
        }));
        let (stdin, has_ended) = (child.stdin.take(), watch::Sender::new(false));
        let [output, errors] = pipes;
        let readers = [(output, false), (errors, true)].map(|(pipe, is_error)| {
            let sink = Arc::clone(&sink);
            let line = move |mark: &str, bytes: &[u8]| lock(&sink).line(mark, bytes, is_error);
            tokio::spawn(pipe.collect(has_ended.subscribe(), line))
        });
        let watcher = table.map(|it| it.watch(console.clone(), has_ended.subscribe()));
        let readers = readers
            .into_iter()
            .chain(watcher.map(tokio::spawn))
            .collect();
        Ok(Self {
            child,
            group,
            stdin,
            sink,
            readers,
            has_ended,
            drop_timeout: None,
        })
    }

    /// For a guard: a drop gives it `timeout` to end its app, and then kills the group.
    /// Otherwise only the guard would be killed, and the app would run on.
    pub(crate) fn ending_group_on_drop(mut self, timeout: Duration) -> Self {
        self.drop_timeout = Some(timeout);
        self
    }

    /// Shows the output that was withheld, and all further output.
    pub fn show_output(&self) {
        lock(&self.sink).release();
    }

    /// Shows further output, and leaves what was withheld to the log file.
    pub fn show_further_output(&self) {
        lock(&self.sink).withheld = None;
    }

    /// Its process id.
    pub const fn id(&self) -> Pid {
        self.group
    }

    /// Waits for its end; dropping this future changes nothing.
    pub async fn ended(&mut self) -> io::Result<ExitStatus> {
        self.child.wait().await
    }

    /// Ends what it left behind and waits for the rest of its output.
    pub async fn reap(mut self) -> Transcript {
        // Nobody is left in most cases.
        let _ = killpg(self.group, Signal::SIGKILL);
        self.drop_timeout = None;
        let _ = self.child.wait().await;
        self.has_ended.send_replace(true);
        for reader in &mut self.readers {
            if tokio::time::timeout(LAST_OUTPUT, &mut *reader)
                .await
                .is_err()
            {
                reader.abort();
            }
        }
        lock(&self.sink).transcript.clone()
    }

    /// Makes a guard send SIGTERM to its whole group, as at a restart point, and waits until all of
    /// the app's processes have `exited`. Fails if that takes longer than `grace`.
    pub async fn terminate(
        &mut self,
        grace: Duration,
        exited: impl Future<Output = ()>,
    ) -> Result<io::Result<ExitStatus>, Elapsed> {
        if let Some(input) = &self.stdin {
            // It may have ended already.
            let _ = nix::unistd::write(input, b"T");
        }
        let ended = async {
            let status = self.ended().await;
            if !was_killed(&status) {
                exited.await;
            }
            status
        };
        tokio::time::timeout(grace, ended).await
    }

    /// Asks it to end, by SIGTERM or the end of its input, and waits for `timeout`.
    pub async fn stop(mut self, by: Ending, timeout: Duration, now: impl Future<Output = ()>) {
        match by {
            // It may have ended already.
            Ending::Signal => drop(kill(self.group, Signal::SIGTERM)),
            Ending::Input => drop(self.stdin.take()),
        }
        tokio::select! {
            _ = self.child.wait() => {}
            () = tokio::time::sleep(timeout) => {}
            () = now => {}
        }
        self.reap().await;
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        let Some(timeout) = self.drop_timeout else {
            return;
        };
        drop(self.stdin.take());
        let until = Instant::now() + timeout;
        while matches!(self.child.try_wait(), Ok(None)) && Instant::now() < until {
            std::thread::sleep(Duration::from_millis(10));
        }
        // Nobody is left if the guard was in time.
        let _ = killpg(self.group, Signal::SIGKILL);
    }
}

/// How a process is asked to end.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Ending {
    /// By `SIGTERM`.
    Signal,
    /// By closing the standard input of the process.
    Input,
}

/// Whether a process, or the app that it guards, was ended by SIGKILL.
pub fn was_killed(status: &io::Result<ExitStatus>) -> bool {
    let kill = Signal::SIGKILL as i32;
    let killed =
        |status: &ExitStatus| status.signal() == Some(kill) || status.code() == Some(128 + kill);
    status.as_ref().is_ok_and(killed)
}

/// Whether a process that got SIGTERM ended without a failure. Shells and the JVM exit with 143.
pub fn is_orderly(status: ExitStatus) -> bool {
    let term = Signal::SIGTERM as i32;
    status.success() || status.signal() == Some(term) || status.code() == Some(128 + term)
}

/// How a process ended, in words.
pub fn describe_exit(status: &io::Result<ExitStatus>) -> String {
    match status {
        Err(error) => format!("exited with an unknown status ({error})"),
        Ok(status) => match (status.code(), status.signal()) {
            // The guard, like a shell, tells an app's signal as 128 + its number.
            (Some(code @ 129..=159), _) => describe_signal(code - 128),
            (Some(code), _) => format!("exited with code {code}"),
            (None, Some(signal)) => describe_signal(signal),
            (None, None) => "exited with an unknown status".to_owned(),
        },
    }
}

fn describe_signal(number: i32) -> String {
    match Signal::try_from(number) {
        Ok(signal) => format!("was killed by {signal}"),
        Err(_) => format!("was killed by signal {number}"),
    }
}

/// Where the output of a process goes.
struct Sink {
    console: Console,
    label: Label,
    replay_label: Option<Label>,
    log: LogFile,
    log_only: &'static [&'static str],
    prints_refusals: bool,
    transcript: Transcript,
    /// `None` once the output is shown.
    withheld: Option<Vec<(Label, String)>>,
}

impl Sink {
    fn line(&mut self, mark: &str, bytes: &[u8], is_error: bool) {
        let line = String::from_utf8_lossy(bytes);
        let line = line.trim_end_matches(['\n', '\r']);
        // A full disk must not stop the process that writes.
        let _ = self.log.line(mark, line);
        self.transcript.push(line, is_error);
        if self.prints_refusals && refusals::is_first_report(line) {
            let console = self.console.clone();
            tokio::spawn(async move { console.warn(refusals::UNNAMED).await });
        }
        let of_replay = self
            .replay_label
            .as_ref()
            .filter(|_| mark.ends_with(REPLAY_MARK));
        let label = of_replay.unwrap_or(&self.label).clone();
        match &mut self.withheld {
            _ if self.log_only.iter().any(|text| line.contains(text)) => {}
            Some(lines) if lines.len() < MAX_WITHHELD => lines.push((label, line.to_owned())),
            _ => {
                self.release();
                self.console.log(&label, line);
            }
        }
    }

    fn release(&mut self) {
        for (label, line) in self.withheld.take().into_iter().flatten() {
            self.console.log(&label, &line);
        }
    }
}

fn lock(sink: &Mutex<Sink>) -> MutexGuard<'_, Sink> {
    sink.lock().unwrap_or_else(PoisonError::into_inner)
}
