//! One app on its own, without a sidecar: for commands that look at the app itself.

use std::net::{Ipv4Addr, TcpListener};
use std::time::Duration;

use byzantine_cli_base::output;
use tokio::net::TcpStream;
use tokio::time::{Instant, sleep};

use super::AppError;
use super::process::{Echo, Ending, Launch, Process, describe_exit, is_orderly};
use super::shared_port::FALLBACK;
use super::startup::{Stall, Startup};
use super::transcript::Transcript;
use crate::console::Console;

/// Between two tries to connect; there is no event for another process's listening.
const PAUSE: Duration = Duration::from_millis(25);

const STOP: Duration = Duration::from_secs(10);

/// A running app. Dropping it ends the app, and blocks meanwhile.
pub struct Instance {
    port: u16,
    process: Process,
}

impl Instance {
    /// Starts an app that will listen on `port`, and waits until it does.
    pub async fn start(launch: &Launch, port: u16) -> Result<Self, AppError> {
        if let Some((attempt, shared)) = launch.with_shared_port() {
            let mut instance = Self::spawn(&attempt, port)?;
            let listening = tokio::select! {
                listening = instance.listening() => Some(listening),
                true = shared.is_unsuitable() => None,
            };
            match listening {
                Some(Ok(())) if !shared.has_another_port() => return Ok(instance),
                Some(Err(failure)) => {
                    let output = instance.process.reap().await;
                    if !shared.has_collided(&output) {
                        return Err(failure.explain(port, &output));
                    }
                }
                Some(Ok(())) | None => instance.stop().await,
            }
            let instance = Self::start_exactly(launch, port).await?;
            if shared.abandon() {
                output::warn(FALLBACK);
            }
            return Ok(instance);
        }
        Self::start_exactly(launch, port).await
    }

    async fn start_exactly(launch: &Launch, port: u16) -> Result<Self, AppError> {
        let mut instance = Self::spawn(launch, port)?;
        match instance.listening().await {
            Ok(()) => Ok(instance),
            Err(failure) => Err(failure.explain(port, &instance.process.reap().await)),
        }
    }

    fn spawn(launch: &Launch, port: u16) -> Result<Self, AppError> {
        let process = Process::start(launch, &Console::start(true), Echo::Immediately)?;
        let process = process.ending_group_on_drop(STOP);
        Ok(Self { port, process })
    }

    /// Sends all of its processes SIGTERM, as at a restart point, and waits until they have `exited`.
    /// Returns what the app did instead, if it failed or took too long.
    pub async fn terminate(mut self, exited: impl Future<Output = ()>) -> Option<String> {
        // A replica's app is killed after this time too.
        let ended = self.process.terminate(STOP, exited).await;
        self.process.reap().await;
        match ended {
            Ok(Ok(status)) if is_orderly(status) => None,
            Ok(status) => Some(describe_exit(&status)),
            Err(_) => Some(format!("did not exit within {}s", STOP.as_secs())),
        }
    }

    /// Kills all of its processes.
    pub async fn kill(self) {
        self.process.reap().await;
    }

    /// Where it listens.
    pub fn port(&self) -> u16 {
        self.port
    }

    /// Ends it.
    pub async fn stop(self) {
        self.process
            .stop(Ending::Input, STOP, std::future::pending())
            .await;
    }

    async fn listening(&mut self) -> Result<(), Failure> {
        let (started, mut startup) = (Instant::now(), Startup::default());
        while TcpStream::connect((Ipv4Addr::LOCALHOST, self.port))
            .await
            .is_err()
        {
            tokio::select! {
                status = self.process.ended() => return Err(Failure::Ended(describe_exit(&status))),
                () = sleep(PAUSE) => {}
            }
            let (waited, was_slow) = (started.elapsed(), startup.is_slow());
            if let Some(stall) = startup.check(self.process.id(), waited) {
                return Err(Failure::Silent(stall, waited));
            }
            if startup.is_slow() && !was_slow {
                output::note("waiting for the app, which does not listen yet");
            }
        }
        Ok(())
    }
}

/// Why an app has not come to listen.
enum Failure {
    Ended(String),
    /// After this time.
    Silent(Stall, Duration),
}

impl Failure {
    fn explain(self, port: u16, output: &Transcript) -> AppError {
        let (what, stderr) = ("the app".to_owned(), output.to_string());
        match self {
            Self::Ended(how) => AppError::Ended {
                what,
                how,
                stderr,
                next: "run the command by hand to see why it does not keep running",
            },
            Self::Silent(stall, waited) => AppError::Unhealthy {
                what,
                port,
                waited: Duration::from_secs(waited.as_secs()),
                stderr,
                next: stall.advice(),
            },
        }
    }
}

/// A loopback port that is free at this moment.
pub fn free_port() -> Result<u16, AppError> {
    let address = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).and_then(|it| it.local_addr());
    Ok(address
        .map_err(|source| AppError::Runtime { source })?
        .port())
}
