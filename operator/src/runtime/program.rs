//! Starts the health port, the enrolment server, the upgrade queue and the controllers, and stops
//! on a signal.

use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures_util::future::{FutureExt as _, join_all};
use kube::Client;
use kube::runtime::events::Recorder;
use tokio::signal::unix::{SignalKind, signal};

use super::controller::{self, Context};
use super::environment::Environment;
use super::health::{self, Health};
use super::listener::listen;
use super::metrics::Metrics;
use super::upgrade_queue;
use crate::apply::events::Events;
use crate::enrolment::{self, Authority, AuthorityError, EnrolmentContext};
use crate::error::{OperatorError, failed};
use crate::observe::cluster::Cluster;
use crate::shared::names;

/// The port for metrics and health.
const HEALTH_PORT: u16 = 8080;

/// The interval between attempts to load the certificate authority.
const BEGIN_PERIOD: Duration = Duration::from_secs(2);

/// Runs the operator until SIGTERM or SIGINT.
///
/// # Errors
/// [`OperatorError`] if the operator cannot start.
pub async fn run(environment: Environment) -> Result<(), OperatorError> {
    let (metrics, ready) = (Metrics::new()?, Arc::new(AtomicBool::new(false)));
    let health = Health {
        metrics: metrics.clone(),
        ready: Arc::clone(&ready),
    };
    tokio::spawn(health::serve(health, listen(HEALTH_PORT)?));
    let client = Client::try_default()
        .await
        .map_err(|source| failed("find the API server".to_owned(), source))?;
    let stop = shutdown_signal()?.shared();
    let authority = tokio::select! {
        () = stop.clone() => return Ok(()),
        authority = authority(&client, &environment) => authority?,
    };
    let context = Context {
        cluster: Cluster::new(client.clone()),
        recorder: Recorder::new(client.clone(), names::FIELD_MANAGER.into()),
        events: Events::new(client.clone()),
        metrics,
        authority,
        environment,
        memories: Mutex::default(),
    };
    enrol(&client, &context)?;
    let context = Arc::new(context);
    tokio::spawn(upgrade_queue::run(client.clone(), Arc::clone(&context)));
    let watched = context.environment.watch_namespaces.iter();
    let mut namespaces: Vec<_> = watched.map(|name| Some(name.as_str())).collect();
    if namespaces.is_empty() {
        namespaces.push(None);
    }
    let controllers = namespaces
        .iter()
        .map(|namespace| controller::run(&client, *namespace, Arc::clone(&context), stop.clone()));
    tokio::select! {
        _ = join_all(controllers) => {}
        () = controller::track_readiness(&client, &namespaces, &ready) => {}
    }
    Ok(())
}

fn enrol(client: &Client, context: &Context) -> Result<(), OperatorError> {
    let server = EnrolmentContext {
        client: client.clone(),
        authority: context.authority.clone(),
        results: context.metrics.enrolments.clone(),
        recorder: context.recorder.clone(),
    };
    tokio::spawn(enrolment::serve(server, listen(names::ENROLMENT_PORT)?));
    Ok(())
}

/// Loads or creates the certificate authority. Retries on errors from the API server, because
/// exiting would only restart the pod.
async fn authority(client: &Client, environment: &Environment) -> Result<Authority, OperatorError> {
    let (name, namespace) = (&environment.name, &environment.namespace);
    let names = Authority::service_names(name, namespace, &environment.cluster_domain);
    let mut period = tokio::time::interval(BEGIN_PERIOD);
    loop {
        period.tick().await;
        let loaded = Authority::load_or_create(client.clone(), namespace, name, names.clone());
        match loaded.await {
            Err(error @ AuthorityError::Cluster { .. }) => {
                tracing::warn!(%error, "cannot start yet; retrying");
            }
            loaded => return Ok(loaded?),
        }
    }
}

/// Returns a future that completes on SIGTERM or SIGINT.
fn shutdown_signal() -> Result<impl Future<Output = ()> + Send, OperatorError> {
    let failed = |source| OperatorError::Signals { source };
    let mut terminate = signal(SignalKind::terminate()).map_err(failed)?;
    let mut interrupt = signal(SignalKind::interrupt()).map_err(failed)?;
    Ok(async move {
        tokio::select! {
            _ = terminate.recv() => {}
            _ = interrupt.recv() => {}
        }
        tracing::info!("shutting down after the running reconciliations");
    })
}
