//! Watches the services and their objects, and reconciles a service on every change and
//! periodically.

mod readiness;
mod reconcile;

use std::collections::HashMap;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use futures_util::StreamExt as _;
use kube::core::{DeserializeGuard, DynamicObject, PartialObjectMeta};
use kube::runtime::controller::{Action as Again, Config, Error as ControllerError};
use kube::runtime::events::Recorder;
use kube::runtime::reflector::ObjectRef;
use kube::runtime::{Controller, watcher};
use kube::{Api, Client, Resource, ResourceExt as _};

use super::environment::Environment;
use super::metrics::Metrics;
use crate::action::Note;
use crate::apply::events::Events;
use crate::apply::refusals::{Refusals, pause};
use crate::crd::ByzantineService;
use crate::enrolment::Authority;
use crate::error::OperatorError;
use crate::observe::cluster::Cluster;
use crate::report;
use crate::shared::lock::lock;
use crate::shared::names;
use crate::shared::object::Kind;
use crate::shared::settings::Settings;

use reconcile::observe_and_act;

pub(crate) use readiness::track_readiness;
pub use reconcile::carry_out;

/// Changes within this time cause one reconcile.
const DEBOUNCE: Duration = Duration::from_millis(200);

/// The most services that are reconciled at the same time.
const CONCURRENCY: u16 = 16;

/// The delay before a service is reconciled again after a write conflict.
const AFTER_CONFLICT: Duration = Duration::from_millis(500);

/// The most services that have a [`Memory`].
const MAX_MEMORIES: usize = 10_000;

/// A watched resource. The guard keeps one that cannot be parsed from failing the whole watch.
type Watched = DeserializeGuard<ByzantineService>;

/// A watched object of a service. Only its metadata is needed to notice a change.
type Metadata = PartialObjectMeta<DynamicObject>;

/// The refusals and failures of a service, which are kept between reconciles for backoff.
#[derive(Default, PartialEq)]
pub(crate) struct Memory {
    refusals: Refusals,
    /// Reconciles in a row that failed.
    failures: u32,
}

/// The [`Memory`] of each service that has one.
pub(crate) type Memories = HashMap<ObjectRef<Watched>, Memory>;

/// What every reconcile needs.
pub(crate) struct Context {
    /// The API server and the sidecars.
    pub cluster: Cluster,
    /// Writes the Events of the enrolment server.
    pub recorder: Recorder,
    /// Writes the Events of reconciles.
    pub events: Events,
    /// The operator's metrics.
    pub metrics: Metrics,
    /// The certificate authority of the enrolment server.
    pub authority: Authority,
    /// The operator's environment variables.
    pub environment: Environment,
    /// The recent refusals and failures of each service.
    pub memories: Mutex<Memories>,
}

impl Context {
    pub(crate) fn settings(&self) -> Settings {
        let environment = self.environment.clone();
        Settings {
            sidecar_image: environment.sidecar_image,
            relay_image: environment.relay_image,
            sidecar_pull_secrets: environment.sidecar_pull_secrets,
            operator: environment.name,
            namespace: environment.namespace,
            authority: self.authority.ca_pem(),
        }
    }

    /// Removes and returns a service's [`Memory`].
    fn memory_of(&self, service: &Watched) -> Memory {
        let memory = lock(&self.memories).remove(&ObjectRef::from_obj(service));
        memory.unwrap_or_default()
    }

    fn remember(&self, service: &Watched, memory: Memory) {
        let mut memories = lock(&self.memories);
        if memory != Memory::default() && memories.len() < MAX_MEMORIES {
            memories.insert(ObjectRef::from_obj(service), memory);
        }
    }

    /// Drops all that is kept about a deleted service.
    fn forget(&self, namespace: &str, name: &str) {
        lock(&self.memories).remove(&ObjectRef::new(name).within(namespace));
        self.cluster.listings().forget(namespace, name);
        self.metrics.remove_service(namespace, name);
    }
}

/// Reconciles the services of one namespace, or of all, until `stop` completes. Running reconciles
/// finish first.
pub(crate) async fn run(
    client: &Client,
    namespace: Option<&str>,
    context: Arc<Context>,
    stop: impl Future<Output = ()> + Send + Sync + 'static,
) {
    let services: Api<Watched> = match namespace {
        Some(namespace) => Api::namespaced(client.clone(), namespace),
        None => Api::all(client.clone()),
    };
    let controller = Controller::new(services, watcher::Config::default()).with_config(
        Config::default()
            .debounce(DEBOUNCE)
            .concurrency(CONCURRENCY),
    );
    let kinds = Kind::APPLIED.into_iter().chain([Kind::Pod]);
    let controller = kinds.fold(controller, |controller, kind| {
        let (client, kind) = (client.clone(), kind.resource());
        let objects: Api<Metadata> = match namespace {
            Some(namespace) => Api::namespaced_with(client, namespace, &kind),
            None => Api::all_with(client, &kind),
        };
        let labelled = watcher::Config::default().labels(names::SERVICE_LABEL);
        let context = Arc::clone(&context);
        controller.watches_with(objects, kind, labelled, move |it| changed(&it, &context))
    });
    let reconciles = controller.graceful_shutdown_on(stop);
    let reconciles = reconciles.run(reconcile, after_failure, Arc::clone(&context));
    let errors = reconciles.filter_map(|result| std::future::ready(result.err()));
    let handle = |error| {
        handle_error(&error, &context);
        std::future::ready(())
    };
    errors.for_each(handle).await;
}

/// Maps a changed object to the service that its label names, whoever owns it, and discards that
/// service's cached listing.
fn changed(object: &Metadata, context: &Context) -> Option<ObjectRef<Watched>> {
    let (namespace, service) = (
        object.namespace()?,
        object.labels().get(names::SERVICE_LABEL)?,
    );
    context.cluster.listings().forget(&namespace, service);
    Some(ObjectRef::new(service).within(&namespace))
}

fn handle_error(error: &ControllerError<OperatorError, watcher::Error>, context: &Context) {
    match error {
        // Every service has a reconcile scheduled, so each deletion comes here.
        ControllerError::ObjectNotFound(service) => {
            context.forget(
                service.namespace.as_deref().unwrap_or_default(),
                &service.name,
            );
        }
        ControllerError::QueueError(error) => {
            context.cluster.listings().clear();
            // An expired resource version is routine: the watch lists again.
            if !matches!(error, watcher::Error::WatchError(status) if status.code == 410) {
                context.metrics.watch_failed();
                tracing::warn!(%error, "a watch failed; retrying");
            }
        }
        ControllerError::RunnerError(error) => {
            tracing::error!(%error, "the controller failed");
        }
        // `after_failure` has logged it.
        ControllerError::ReconcilerFailed(..) => {}
    }
}

/// Reconciles one service.
async fn reconcile(service: Arc<Watched>, context: Arc<Context>) -> Result<Again, OperatorError> {
    let (began, mut memory) = (Instant::now(), context.memory_of(&service));
    let outcome = observe_and_act(&service, &context, &mut memory.refusals).await;
    context
        .metrics
        .reconciled(result(&outcome, &memory), began.elapsed());
    match &outcome {
        Ok(_) => memory.failures = 0,
        Err(error) if error.is_conflict() => {}
        Err(error) => {
            memory.failures = memory.failures.saturating_add(1);
            context
                .events
                .publish(&service.object_ref(&()), &failure(error))
                .await;
        }
    }
    context.remember(&service, memory);
    outcome
}

/// The `result` label of a reconcile in the metrics.
fn result<T>(outcome: &Result<T, OperatorError>, memory: &Memory) -> &'static str {
    match outcome {
        Ok(_) if memory.refusals.is_empty() => "ok",
        Ok(_) => "refused",
        Err(error) if error.is_conflict() => "conflict",
        Err(_) => "error",
    }
}

/// The Event for a failed reconcile. Users may not have access to the operator's log.
fn failure(error: &OperatorError) -> Note {
    Note {
        warning: true,
        reason: error.reason().to_owned(),
        action: "Observe",
        message: report::shortened(&error.to_string()),
    }
}

#[allow(
    clippy::needless_pass_by_value,
    reason = "the signature is the controller's"
)]
fn after_failure(service: Arc<Watched>, error: &OperatorError, context: Arc<Context>) -> Again {
    if error.is_conflict() {
        tracing::debug!(service = %service.name_any(), %error, "an object changed concurrently; \
            retrying");
        return Again::requeue(AFTER_CONFLICT);
    }
    tracing::warn!(service = %service.name_any(), %error, "reconciliation failed; retrying");
    let memories = lock(&context.memories);
    let memory = memories.get(&ObjectRef::from_obj(service.as_ref()));
    Again::requeue(pause(memory.map_or(1, |memory| memory.failures)))
}

#[cfg(test)]
mod tests {
    use kube::core::ObjectList;
    use serde_json::json;

    use super::*;

    #[test]
    fn a_service_that_cannot_be_read_hides_no_other() {
        let service = |name: &str, rollout: &str| {
            json!({
                "metadata": {"name": name},
                "spec": {"app": {"image": "x"}, "rollout": {"app": rollout}},
            })
        };
        let list: ObjectList<Watched> = serde_json::from_value(json!({
            "metadata": {},
            "items": [service("odd", "Sideways"), service("plain", "Rolling")],
        }))
        .unwrap();
        let read = list.items.iter().map(|one| (one.name_any(), one.0.is_ok()));
        let expected = [("odd".to_owned(), false), ("plain".to_owned(), true)];
        assert_eq!(read.collect::<Vec<_>>(), expected);
    }
}
