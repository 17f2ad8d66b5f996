//! What accompanies each start and stop of the app's main process, and outlives the executor.
//!
//! Clients of unordered paths reach the app only while it runs, because an app may wait for their
//! connections before it exits. Every stop that the supervisor reports is recorded.

use std::io::{self, Read as _, Write as _};
use std::os::fd::AsFd as _;
use std::path::PathBuf;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use byzantine_base::runtime::gate::Gate;
use byzantine_base::runtime::tasks::{lock, run_blocking};
use byzantine_config::Config;
use byzantine_store::StopRecord;
use tokio::net::UnixStream;

use super::control::{APP_ENDED, APP_SIGNALED, Ending, LONGEST_REPLY, termination};

/// How long the launcher may take to reply after the grace period.
const REPLY_TIMEOUT: Duration = Duration::from_secs(5);

/// The main process of one replica's `Directory` app.
#[derive(Debug)]
pub struct MainProcess {
    /// Open from the moment that the app is up until it is to stop.
    pub gate: Gate,
    data: PathBuf,
    roots: Vec<PathBuf>,
    grace: Duration,
    /// Whether the launcher supervises the app. Unlike `byz run`, it cannot record a stop.
    has_launcher: bool,
    /// The connection of the started app, which is killed when that closes.
    connection: Mutex<Option<Arc<UnixStream>>>,
}

impl MainProcess {
    /// The main process of a `Directory` app, with the gate closed, or `None` for any other app.
    pub fn of(config: &Config) -> Option<Arc<Self>> {
        let directory = config.directory.as_ref()?;
        Some(Arc::new(Self {
            gate: Gate::new(false),
            data: config.data.clone(),
            roots: directory.roots.iter().map(|it| it.path.clone()).collect(),
            grace: directory.stop_grace,
            has_launcher: config.launcher.is_some(),
            connection: Mutex::default(),
        }))
    }

    /// The sidecar stops, and its executor has ended. Lets an app that served save its state.
    pub async fn leave(self: Arc<Self>) {
        self.gate.clear().await;
        let connection = lock(&self.connection).take();
        if !self.has_launcher {
            return;
        }
        let stop = move || {
            let served = connection.filter(|_| StopRecord::begin(&self.data).is_some());
            let ended = served.map_or(Ok(()), |it| self.terminate(&it));
            ended.and(StopRecord::sync(&self.data, &self.roots))
        };
        if let Err(error) = run_blocking(stop).await {
            tracing::warn!(%error, "cannot record how the app has ended");
        }
    }

    /// Precedes a start on this connection.
    pub(super) fn begin(&self, connection: &Arc<UnixStream>) {
        StopRecord::clear(&self.data);
        *lock(&self.connection) = Some(Arc::clone(connection));
    }

    /// The app has ended, or is being killed.
    pub(super) fn end(&self) {
        self.gate.close();
        *lock(&self.connection) = None;
    }

    /// Records what the supervisor has replied.
    pub(super) fn record(&self, reply: &[u8]) {
        let Some(record) = StopRecord::begin(&self.data) else {
            return;
        };
        match (Ending::of(reply), reply) {
            (Some(ending), _) => record.finish(ending == Ending::Orderly),
            // The write may be what has ended the app.
            _ if record.is_writing() => {}
            (None, [APP_ENDED]) => record.finish(true),
            (None, [APP_SIGNALED]) => record.finish(false),
            (None, _) => {}
        }
    }

    /// Blocks, because the connection's runtime has ended with the executor. If the app is stopping
    /// for a restart point already, the launcher ignores the command.
    fn terminate(&self, connection: &UnixStream) -> io::Result<()> {
        let descriptor = connection.as_fd().try_clone_to_owned()?;
        let mut stream = std::os::unix::net::UnixStream::from(descriptor);
        stream.set_nonblocking(false)?;
        stream.set_read_timeout(Some(self.grace + REPLY_TIMEOUT))?;
        // A launcher that has left may have replied before.
        let _ = stream.write_all(termination(self.grace).as_bytes());
        let mut reply = [0; LONGEST_REPLY];
        let length = loop {
            match stream.read(&mut reply) {
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                read => break read?,
            }
        };
        self.record(&reply[..length]);
        if let Some(ending) = Ending::of(&reply[..length]).filter(|it| *it != Ending::Orderly)
            && !StopRecord::has_nothing_to_save(&self.data)
        {
            tracing::warn!(
                ?ending,
                "the app may not have saved its state after SIGTERM"
            );
        }
        Ok(())
    }
}
