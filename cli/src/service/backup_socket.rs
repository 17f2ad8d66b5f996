//! Reaches a replica's backup socket, on this machine or through `kubectl exec`.

mod response;

#[cfg(target_os = "linux")]
use std::path::PathBuf;

use byzantine_status::BackupReport;
use response::exchange;
pub(crate) use response::{Failure, Sink};
use serde::Serialize;

use crate::error::CliError;
use crate::kubernetes::kubectl::{CONTAINER_PROGRAM, Kubectl, POD_CONFIG, REQUEST_TIMEOUT};

pub(crate) struct Replica {
    pub(crate) number: usize,
    pub(crate) place: Place,
}

pub(crate) enum Place {
    #[cfg(target_os = "linux")]
    Data(PathBuf),
    Pod(Kubectl, String),
}

impl Replica {
    /// Gives the bytes of its response to `sink`, and returns its report and the length.
    pub(crate) async fn ask(
        &self,
        request: &impl Serialize,
        sink: Sink<'_>,
    ) -> Result<(BackupReport, u64), Failure> {
        let done = match &self.place {
            #[cfg(target_os = "linux")]
            Place::Data(data) => {
                let stream = byzantine_maintenance::backup::connect(data).await;
                let stream = stream.map_err(|error| {
                    let why = format!("no sidecar listens in {}: {error}", data.display());
                    Failure::of(why, "start the service, and run this as the sidecar's user")
                })?;
                exchange(stream.into_split(), request, sink).await?
            }
            Place::Pod(kubectl, pod) => self.in_pod(kubectl, pod, request, sink).await?,
        };
        done.ok_or_else(|| Failure::of("the connection has ended early", "try again"))
    }

    async fn in_pod(
        &self,
        kubectl: &Kubectl,
        pod: &str,
        request: &impl Serialize,
        sink: Sink<'_>,
    ) -> Result<Option<(BackupReport, u64)>, Failure> {
        let replica = format!("--replica={}", self.number);
        let exec = ["exec", "--stdin", pod, "--container=sidecar", "--"];
        let words = [
            &exec[..],
            &[CONTAINER_PROGRAM, "backup", POD_CONFIG, &replica],
        ]
        .concat();
        let mut process = kubectl.spawn(&words).await.map_err(CliError::from)?;
        let pipes = process.stdout.take().zip(process.stdin.take());
        let done = exchange(pipes.expect("its streams are piped"), request, sink).await?;
        if done.is_none()
            && let Ok(Err(error)) = tokio::time::timeout(REQUEST_TIMEOUT, process.finish()).await
        {
            let next = "check that the pod runs a sidecar of this release, and that you may \
                        create pods/exec";
            return Err(Failure::of(error, next));
        }
        Ok(done)
    }
}
