//! `byz backup` and `byz restore`: a cold copy of a service on Kubernetes, through `kubectl`.

mod catalog;
mod copy_pods;
mod original;
mod restore;
mod save;
mod source;

use tokio::signal::unix::{Signal, SignalKind, signal};

use crate::error::CliError;
use crate::kubectl::failure;

pub(crate) use restore::{RestoreArguments, restore};
pub(crate) use save::{BackupArguments, backup};

/// The operator stops a service that has this annotation.
const STOPPED: &str = "byzantine.dev/stopped";

/// The label that names an object's service.
const SERVICE_LABEL: &str = "byzantine.dev/service";

/// The resource's type, for `kubectl`.
const RESOURCE: &str = "byzantineservices.byzantine.dev";

/// The `ConfigMap` through which the operator makes the Secret follow `spec.storage.retention`.
fn secret_owner(service: &str) -> String {
    format!("{service}-randomness-owner")
}

/// Signals that end the work, but not the process, which has to clean up the cluster.
struct Interruptions([Signal; 3]);

impl Interruptions {
    fn catch() -> Result<Self, CliError> {
        let catch = |kind| signal(kind).map_err(|source| CliError::Runtime { source });
        Ok(Self([
            catch(SignalKind::interrupt())?,
            catch(SignalKind::terminate())?,
            catch(SignalKind::hangup())?,
        ]))
    }

    async fn guard<T>(
        &mut self,
        work: impl Future<Output = Result<T, CliError>>,
    ) -> Result<T, CliError> {
        let [interrupt, terminate, hangup] = &mut self.0;
        tokio::select! {
            biased;
            _ = interrupt.recv() => {}
            _ = terminate.recv() => {}
            _ = hangup.recv() => {}
            done = Box::pin(work) => return done,
        }
        Err(failure("interrupted", "run the command again"))
    }
}
