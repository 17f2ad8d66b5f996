//! What the operator asks of a service's sidecars: the successor to approve, and keys to enrol.
//!
//! The controller writes it to the status. It is all public, so anybody may read it.

use std::pin::pin;
use std::time::Duration;

use byzantine_proof::ServiceName;
use futures_util::StreamExt as _;
use kube::api::{WatchEvent, WatchParams};
use kube::{Api, Client, ResourceExt as _};
use serde_json::{Value, json};
use tokio::sync::Semaphore;

use super::command::Notice;
use super::refusal::{Reason, Refusal};
use crate::crd::ByzantineService;
use crate::shared::digest;

/// Requests that wait at one time. Others get their answer at once, which leaves connections for
/// enrolments.
const MAX_WAITING: usize = 512;

/// Serves the directives of all services.
pub(super) struct Directives {
    client: Client,
    waiting: Semaphore,
}

impl Directives {
    pub(super) fn new(client: Client) -> Self {
        let waiting = Semaphore::new(MAX_WAITING);
        Self { client, waiting }
    }

    /// The service's directive once its tag is not `known`, waiting at most that long.
    pub(super) async fn next(
        &self,
        name: &ServiceName,
        known: &str,
        wait: Duration,
    ) -> Result<Option<Value>, Refusal> {
        let services = Api::namespaced(self.client.clone(), name.namespace());
        let missing = || Refusal::new(Reason::NotFound, "there is no such service");
        let service = services.get_opt(name.name()).await?.ok_or_else(missing)?;
        if let Some(directive) = news(&service, known) {
            return Ok(Some(directive));
        }
        let Ok(_permit) = self.waiting.try_acquire() else {
            return Ok(None);
        };
        let changed = tokio::time::timeout(wait, changed(&services, &service, known));
        Ok(changed.await.ok().flatten())
    }
}

/// Nothing if the watch ends first: the sidecar asks again.
async fn changed(
    services: &Api<ByzantineService>,
    service: &ByzantineService,
    known: &str,
) -> Option<Value> {
    let only = WatchParams::default().fields(&format!("metadata.name={}", service.name_any()));
    let version = service.resource_version()?;
    let mut events = pin!(services.watch(&only, &version).await.ok()?);
    loop {
        match events.next().await?.ok()? {
            WatchEvent::Modified(service) => {
                if let Some(directive) = news(&service, known) {
                    return Some(directive);
                }
            }
            WatchEvent::Bookmark(_) => {}
            _ => return None,
        }
    }
}

fn news(service: &ByzantineService, known: &str) -> Option<Value> {
    let status = service.status.clone().unwrap_or_default();
    let (membership, command) = (status.current_configuration(), Notice::of(&status));
    let asked = status.configuration.unwrap_or_default();
    let mut directive = json!({
        "membership": membership.map(|it| it.membership().to_text()),
        "successor": asked.successor.as_ref().map(|it| &it.text),
        "approved": asked.successor.as_ref().is_some_and(|it| it.approved),
        "awaitedKeys": asked.awaited_keys,
        "awaitedNextKeys": asked.awaited_next_keys,
    });
    if let Some(command) = command {
        directive["command"] = json!(command);
    }
    let tag = digest::short(&directive);
    (tag != known).then(|| {
        directive["tag"] = json!(tag);
        directive
    })
}
