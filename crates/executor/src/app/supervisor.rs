//! Starts and stops a `Directory` app through its supervisor: the launcher in a pod, or `byz run`.
//!
//! The supervisor connects only while no process of the app is alive, and each connection serves
//! one start. So the app's files may be read and replaced exactly while an unused connection is
//! held. If the sidecar dies, its connection closes and the supervisor kills the app.

use std::io;
use std::net::Shutdown;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use byzantine_base::runtime::unix_socket;
use socket2::SockRef;
use tokio::io::{AsyncReadExt as _, Interest};
use tokio::net::{UnixListener, UnixStream};
use tokio::sync::mpsc;
use tokio::task::JoinHandle;

pub(crate) use super::control::Ending;
use super::control::{
    COMMAND_ENDED, LONGEST_REPLY, REPORT_LOCKS, RUN_COMMAND, START_APP, termination,
};
use super::instance::{Instance, Instances};
use super::main_process::MainProcess;

/// The pause after a connection could not be accepted.
const ACCEPT_PAUSE: Duration = Duration::from_millis(250);

/// The most bytes of a reader's report of its locks, enough for 30,000 open databases.
const MAX_REPORT_BYTES: usize = 16 << 20;

/// The sidecar's end of the control socket.
pub(crate) struct Supervisor {
    listener: UnixListener,
    running: Option<Running>,
    is_reader: bool,
}

/// Evidence that no process of the app is alive.
pub(crate) struct Stopped(UnixStream);

/// The connection of a started app. Dropping it kills the app, unless that is the main process.
struct Running {
    connection: Arc<UnixStream>,
    /// Absent for a reader.
    main: Option<Arc<MainProcess>>,
    /// Ends with the connection; `None` if the app crashed.
    exit: JoinHandle<Option<Ending>>,
    /// Those of a reader's locks.
    reports: mpsc::Receiver<Vec<u8>>,
}

impl Drop for Running {
    fn drop(&mut self) {
        self.exit.abort();
    }
}

impl Stopped {
    /// Has the supervisor run a command, and returns its exit code. Dropping this future kills it.
    pub(super) async fn run_command(mut self) -> Option<u8> {
        send(&self.0, &[RUN_COMMAND]);
        let mut reply = [0; LONGEST_REPLY];
        let length = self.0.read(&mut reply).await.ok()?;
        let code = reply[..length].strip_prefix(&[COMMAND_ENDED])?;
        String::from_utf8_lossy(code).parse().ok()
    }
}

impl Supervisor {
    pub(crate) fn listen(path: &Path) -> io::Result<Self> {
        Ok(Self {
            listener: unix_socket::listen(path)?,
            running: None,
            is_reader: false,
        })
    }

    /// Makes it that of a reader.
    pub(crate) fn of_reader(self) -> Self {
        let is_reader = true;
        Self { is_reader, ..self }
    }

    /// Lets the app shut down, and waits until it has. `None` if it crashed instead.
    pub(crate) async fn terminate(&mut self, grace: Duration) -> Option<(Stopped, Ending)> {
        let running = self.running.as_mut()?;
        if let Some(main) = &running.main {
            main.gate.clear().await;
        }
        send(&running.connection, termination(grace).as_bytes());
        let ending = (&mut running.exit).await;
        self.disconnect();
        let ending = ending.ok()??;
        Some((self.kill().await, ending))
    }

    /// Sends the supervisor of a running reader a command that has no reply.
    pub(crate) fn tell(&self, command: u8) {
        if let Some(running) = &self.running {
            send(&running.connection, &[command]);
        }
    }

    /// The reply to [`REPORT_LOCKS`]; `None` if the reader has ended. After a cancellation it must be killed.
    pub(crate) async fn locks(&mut self) -> Option<Vec<u8>> {
        self.tell(REPORT_LOCKS);
        self.running.as_mut()?.reports.recv().await
    }

    /// Whether a start has been asked for since the last kill.
    pub(crate) const fn has_started(&self) -> bool {
        self.running.is_some()
    }

    /// Kills the app if it runs, and waits for a supervisor.
    pub(crate) async fn kill(&mut self) -> Stopped {
        let last = self.disconnect();
        let stopped = self.accept().await;
        // The app may have ended just before.
        let mut reply = [0; LONGEST_REPLY];
        if let Some(last) = last
            && let Some(main) = &last.main
            && let Ok(length) = nix::unistd::read(&last.connection, &mut reply)
        {
            main.record(&reply[..length]);
        }
        stopped
    }

    /// Makes the supervisor kill the app.
    fn disconnect(&mut self) -> Option<Running> {
        let running = self.running.take()?;
        running.exit.abort();
        running.main.iter().for_each(|it| it.end());
        // The supervisor may be gone.
        let _ = SockRef::from(&running.connection).shutdown(Shutdown::Write);
        Some(running)
    }

    async fn accept(&self) -> Stopped {
        loop {
            match self.listener.accept().await {
                Ok((stream, _)) => return Stopped(stream),
                Err(error) => {
                    tracing::warn!(%error, "cannot accept the app's supervisor; retrying");
                    tokio::time::sleep(ACCEPT_PAUSE).await;
                }
            }
        }
    }

    /// Starts the app. The returned instance is the current one until the app exits.
    pub(crate) fn start(&mut self, stopped: Stopped, instances: Arc<Instances>) -> Instance {
        let (connection, main) = (Arc::new(stopped.0), instances.main().cloned());
        let (reporter, reports) = mpsc::channel(1);
        let instance = instances.advance();
        if let Some(main) = &main {
            main.begin(&connection);
        }
        send(&connection, &[START_APP]);
        let (watched, started) = (Arc::clone(&connection), instance.clone());
        let exit = if self.is_reader {
            tokio::spawn(async move {
                pass_reports(&watched, &reporter).await;
                instances.retire(&started);
                None
            })
        } else {
            tokio::spawn(await_exit(watched, instances, started))
        };
        self.running = Some(Running {
            connection,
            main,
            exit,
            reports,
        });
        instance
    }
}

/// A connection carries so few bytes that this never has to wait.
fn send(connection: &UnixStream, command: &[u8]) {
    // If the supervisor is gone, the wait for its reply ends at once.
    let _ = nix::unistd::write(connection, command);
}

/// Returns when the connection ends, or a report is too long.
async fn pass_reports(connection: &UnixStream, reporter: &mpsc::Sender<Vec<u8>>) {
    let mut report = Vec::new();
    while report.len() < MAX_REPORT_BYTES && connection.readable().await.is_ok() {
        match connection.try_read_buf(&mut report) {
            Ok(1..) if report == [0] || report.ends_with(&[0, 0]) => {
                // Only one is asked for at a time.
                let _ = reporter.try_send(std::mem::take(&mut report));
            }
            Ok(1..) => {}
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
            _ => return,
        }
    }
}

async fn await_exit(
    connection: Arc<UnixStream>,
    instances: Arc<Instances>,
    started: Instance,
) -> Option<Ending> {
    let mut reply = [0; LONGEST_REPLY];
    let read = || Ok(nix::unistd::read(&connection, &mut reply)?);
    let length = connection.async_io(Interest::READABLE, read).await;
    let reply = &reply[..length.unwrap_or(0)];
    if let Some(main) = instances.main() {
        main.record(reply);
        main.end();
    }
    instances.retire(&started);
    Ending::of(reply)
}
