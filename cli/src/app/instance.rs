//! One app on its own, without a sidecar: for commands that look at the app itself.

use std::net::{Ipv4Addr, TcpListener};
use std::time::Duration;

use tokio::net::TcpStream;
use tokio::time::{Instant, sleep};

use super::AppError;
use super::process::{Echo, Ending, Launch, Process, describe_exit, is_orderly};
use crate::console::Console;

/// How long an app may take to listen.
const START: Duration = Duration::from_secs(20);

/// Between two tries to connect; there is no event for another process's listening.
const PAUSE: Duration = Duration::from_millis(25);

const STOP: Duration = Duration::from_secs(10);

/// A running app. Dropping it ends the app, and blocks meanwhile.
pub(crate) struct Instance {
    port: u16,
    process: Process,
}

impl Instance {
    /// Starts an app that will listen on `port`, and waits until it does.
    pub(crate) async fn start(launch: &Launch, port: u16) -> Result<Self, AppError> {
        let process = Process::start(launch, &Console::start(true), Echo::Immediately)?;
        let process = process.ending_group_on_drop(STOP);
        Self { port, process }.listening().await
    }

    /// Sends all of its processes SIGTERM, as at a restart point, and waits until they have `exited`.
    /// Returns whether they did so in time and without a failure.
    pub(crate) async fn terminate(mut self, exited: impl Future<Output = ()>) -> bool {
        self.process.terminate_group();
        let ended = async {
            let status = self.process.ended().await;
            exited.await;
            status
        };
        // A replica's app is killed after this time too.
        let status = tokio::time::timeout(STOP, ended).await;
        self.process.reap().await;
        matches!(status, Ok(Ok(status)) if is_orderly(status))
    }

    /// Kills all of its processes.
    pub(crate) async fn kill(self) {
        self.process.reap().await;
    }

    /// Where it listens.
    pub(crate) fn port(&self) -> u16 {
        self.port
    }

    /// Ends it.
    pub(crate) async fn stop(self) {
        self.process
            .stop(Ending::Input, STOP, std::future::pending())
            .await;
    }

    async fn listening(mut self) -> Result<Self, AppError> {
        let until = Instant::now() + START;
        loop {
            if TcpStream::connect((Ipv4Addr::LOCALHOST, self.port))
                .await
                .is_ok()
            {
                return Ok(self);
            }
            tokio::select! {
                status = self.process.ended() => {
                    let (how, output) = (describe_exit(&status), self.process.reap().await);
                    return Err(AppError::Ended {
                        what: "the app".to_owned(),
                        how,
                        stderr: output.to_string(),
                        next: "run the command by hand to see why it does not keep running",
                    });
                }
                () = sleep(PAUSE) => {}
            }
            if Instant::now() > until {
                let port = self.port;
                return Err(AppError::Unhealthy {
                    what: "the app".to_owned(),
                    port,
                    waited: START,
                    stderr: self.process.reap().await.to_string(),
                    next: "make it listen on 127.0.0.1, on the port in the PORT variable or in {port}",
                });
            }
        }
    }
}

/// A loopback port that is free at this moment.
pub(crate) fn free_port() -> Result<u16, AppError> {
    let address = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).and_then(|it| it.local_addr());
    Ok(address
        .map_err(|source| AppError::Runtime { source })?
        .port())
}
