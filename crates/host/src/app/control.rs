//! The supervisor's end of a sidecar's control socket, through which a `Directory` app is started
//! and stopped.
//!
//! A connection tells the sidecar that no process of the app is alive, so that it may replace the
//! app's files. To know that, every process of the app inherits one locked file as its standard
//! input. This also finds the processes that an earlier, killed `byz run` left behind.

use std::convert::Infallible;
use std::fs::{self, File, TryLockError};
use std::io::{self, ErrorKind};
use std::os::unix::fs::MetadataExt as _;
use std::os::unix::process::ExitStatusExt as _;
use std::path::{Path, PathBuf};
use std::process::ExitStatus;
use std::sync::Once;
use std::time::Duration;

use byzantine_base::runtime::unix_socket;
use byzantine_cli_base::files::paths::ReplicaDirectory;
use byzantine_cli_base::output;
use byzantine_executor::{
    APP_FAILED, COMMAND_ENDED, PAUSE_READER, REPORT_LOCKS, RESUME_READER, RUN_COMMAND, START_APP,
    TERMINATE_APP,
};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::UnixStream;
use tokio::task::block_in_place;
use tokio::time::sleep;

use super::descendants;
use crate::project::home;

/// The pause between attempts to reach the sidecar.
const CONNECT_PAUSE: Duration = Duration::from_millis(50);

/// The pause between checks for the end of the app's processes.
const EXIT_PAUSE: Duration = Duration::from_millis(5);

/// The control socket and the lock of one replica's app.
pub struct Control {
    socket: PathBuf,
    lock: PathBuf,
    replica: PathBuf,
}

/// The connection for one start of the app.
pub struct Session {
    stream: UnixStream,
    /// The grace period in milliseconds, as far as its digits have arrived.
    grace: u32,
    is_command: bool,
}

/// How the sidecar wants the app to end.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Stop {
    /// By SIGTERM, within this grace period.
    Terminate(Duration),
    /// At once by `SIGKILL`, with no chance to save.
    Kill,
}

impl Control {
    /// The paths of the control socket and the app's lock in `replica`. Opens nothing.
    pub fn of(replica: &ReplicaDirectory) -> Self {
        Self {
            socket: replica.0.join("control.sock"),
            lock: replica.0.join("app.lock"),
            replica: replica.0.clone(),
        }
    }

    /// The path of the Unix socket on which the sidecar listens.
    pub fn socket(&self) -> &Path {
        &self.socket
    }

    pub(crate) fn lock(&self) -> &Path {
        &self.lock
    }

    /// Ends what is left of the app, and waits until the sidecar asks for a start.
    pub async fn wait_for_start(&self) -> Session {
        self.end_app().await;
        // The files of a crash-safe app count however it has ended.
        self.settle_files();
        // A command's input is left if its run was killed. A failure here keeps no app from starting.
        let _ = self.set_input(b"");
        loop {
            if let Ok(mut stream) = unix_socket::connect(&self.socket).await
                && let Ok(byte @ (START_APP | RUN_COMMAND)) = stream.read_u8().await
            {
                let is_command = byte == RUN_COMMAND;
                return Session {
                    stream,
                    grace: 0,
                    is_command,
                };
            }
            sleep(CONNECT_PAUSE).await;
        }
    }

    /// Sets the standard input of the next process, which is the content of its lock.
    pub fn set_input(&self, input: &[u8]) -> io::Result<()> {
        fs::write(&self.lock, input)
    }

    /// Kills what is left of the app, and waits until it is gone.
    pub async fn end_app(&self) {
        while self.is_app_alive() {
            for holder in self.lock_holders() {
                // It may have exited in this moment.
                let _ = kill(holder, Signal::SIGKILL);
            }
            sleep(EXIT_PAUSE).await;
        }
    }

    /// Waits until all processes of the app have exited.
    pub async fn wait_for_exit(&self) {
        while self.is_app_alive() {
            sleep(EXIT_PAUSE).await;
        }
    }

    /// Makes the files of an app that has ended fit for a snapshot. Returns whether they are.
    pub fn settle_files(&self) -> bool {
        let tell = |error: &_| {
            output::warn(format_args!(
                "no snapshot can hold the app's changes to its home directory: {error}"
            ));
        };
        home::pack(&self.replica).inspect_err(tell).is_ok()
    }

    fn is_app_alive(&self) -> bool {
        static WARNING: Once = Once::new();
        is_locked(&self.lock).unwrap_or_else(|error| {
            WARNING.call_once(|| {
                output::warn(format_args!(
                    "cannot test the lock {}: {error}; looking for the app's processes in /proc",
                    self.lock.display()
                ));
            });
            !self.lock_holders().is_empty()
        })
    }

    /// The other processes of this machine that hold the lock.
    fn lock_holders(&self) -> Vec<Pid> {
        let identity = |path: &Path| fs::metadata(path).ok().map(|it| (it.dev(), it.ino()));
        let mut holders = Vec::new();
        let Some(lock) = identity(&self.lock) else {
            return holders;
        };
        for process in fs::read_dir("/proc").into_iter().flatten().flatten() {
            let id = process.file_name().to_str().and_then(|id| id.parse().ok());
            let Some(id) = id.map(Pid::from_raw).filter(|id| *id != Pid::this()) else {
                continue;
            };
            // A runtime may have moved its standard input to another descriptor.
            let table = fs::read_dir(process.path().join("fdinfo"));
            let holds = table.into_iter().flatten().flatten().any(|descriptor| {
                let link = process.path().join("fd").join(descriptor.file_name());
                let names_lock = |target: PathBuf| target.file_name() == self.lock.file_name();
                fs::read_link(&link).is_ok_and(names_lock)
                    && identity(&link) == Some(lock)
                    && fs::read_to_string(descriptor.path())
                        .is_ok_and(|info| info.contains("lock:"))
            });
            holders.extend(holds.then_some(id));
        }
        holders
    }
}

fn is_locked(path: &Path) -> io::Result<bool> {
    // NFS grants an exclusive lock only on a file that is open for writing.
    let file = match File::options().write(true).open(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(false),
        opened => opened?,
    };
    match file.try_lock() {
        // A child that another thread is starting holds a copy of the descriptor for a moment.
        Ok(()) => file.unlock().map(|()| false),
        Err(TryLockError::WouldBlock) => Ok(true),
        Err(TryLockError::Error(error)) => Err(error),
    }
}

impl Session {
    /// Whether the sidecar asks for an administrator's command in place of the app.
    pub const fn is_command(&self) -> bool {
        self.is_command
    }

    /// Tells the sidecar the exit code of that command.
    pub async fn reply_exit(mut self, code: u8) {
        let reply = format!("{}{code}", char::from(COMMAND_ENDED));
        let _ = self.stream.write_all(reply.as_bytes()).await;
    }

    /// Waits until the sidecar wants the app to end. Dropping this future changes nothing.
    pub async fn stop_wanted(&mut self) -> Stop {
        loop {
            match self.stream.read_u8().await {
                Ok(digit @ b'0'..=b'9') => {
                    let digit = u32::from(digit - b'0');
                    self.grace = self.grace.saturating_mul(10).saturating_add(digit);
                }
                Ok(TERMINATE_APP) => {
                    return Stop::Terminate(Duration::from_millis(self.grace.into()));
                }
                _ => return Stop::Kill,
            }
        }
    }

    /// Does what the sidecar asks of the reader below `guard`. Returns when that is to be killed.
    pub async fn attend_reader(&mut self, guard: Pid) -> Option<Infallible> {
        loop {
            match self.stream.read_u8().await.ok()? {
                PAUSE_READER => block_in_place(|| descendants::pause(guard)).then_some(())?,
                RESUME_READER => block_in_place(|| descendants::resume(guard)),
                REPORT_LOCKS => {
                    let report = block_in_place(|| descendants::locks(guard)).ok()?;
                    self.stream.write_all(&report).await.ok()?;
                }
                _ => return None,
            }
        }
    }

    /// Tells the sidecar how the app ended after SIGTERM.
    pub async fn reply(mut self, ending: u8) {
        // Without a sidecar there is nobody to take a snapshot.
        let _ = self.stream.write_u8(ending).await;
    }

    /// Tells the sidecar that the app has failed with this status.
    pub async fn reply_failure(mut self, status: ExitStatus) {
        let code = status.code().or(status.signal().map(|it| 128 + it));
        let code = code.map_or_default(|it| it.to_string());
        let reply = format!("{}{code}", char::from(APP_FAILED));
        let _ = self.stream.write_all(reply.as_bytes()).await;
    }
}

/// Opens the file that becomes the app's standard input, and locks it.
pub(crate) fn locked_input(lock: &Path) -> io::Result<File> {
    if !lock.exists() {
        File::create(lock)?;
    }
    let file = File::open(lock)?;
    file.lock_shared()?;
    Ok(file)
}
