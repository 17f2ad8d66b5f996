//! Upgrades the services to a new operator release in turn.
//!
//! The queue is the services' `status.upgrade`, so it survives a restart of the operator. This one
//! task grants all turns, each from a consistent list.

mod turns;

use std::sync::Arc;
use std::time::Duration;

use jiff::Timestamp;
use kube::api::ListParams;
use kube::core::DeserializeGuard;
use kube::{Api, Client, ResourceExt as _};

use super::controller::Context;
use crate::apply::Target as _;
use crate::crd::ByzantineService;
use crate::crd::upgrade::UpgradeStage;
use crate::error::{OperatorError, failed};

pub use super::upgrade_policy::UpgradePolicy;
pub use turns::turns;

/// The interval between reviews of the queue while a service is not upgraded.
const BUSY: Duration = Duration::from_secs(3);

/// The interval once all services are upgraded. Only the start of a new release fills the queue.
const IDLE: Duration = Duration::from_mins(5);

/// Services in one response of the API server.
const PAGE: u32 = 250;

/// Runs until it is dropped.
pub(crate) async fn run(client: Client, context: Arc<Context>) {
    loop {
        let reviewed = review(&client, &context).await;
        if let Err(error) = &reviewed
            && !error.is_conflict()
        {
            tracing::warn!(%error, "cannot review the upgrade queue; retrying");
        }
        let is_done = reviewed.unwrap_or(false);
        tokio::time::sleep(if is_done { IDLE } else { BUSY }).await;
    }
}

/// Grants the turns that are due, and returns whether all services are upgraded.
async fn review(client: &Client, context: &Context) -> Result<bool, OperatorError> {
    let services = list(client, &context.environment.watch_namespaces).await?;
    let (policy, release) = (context.environment.upgrades, context.settings().release());
    for (service, upgrade) in turns(&services, policy, &release, Timestamp::now().as_second()) {
        let (name, namespace) = (service.name_any(), service.namespace().unwrap_or_default());
        let mut status = service.status.clone().unwrap_or_default();
        let stage = upgrade.stage;
        status.upgrade = Some(upgrade);
        let version = service.resource_version().unwrap_or_default();
        let target = context.cluster.service(&namespace, &name);
        target.write_status(&status, &version).await?;
        tracing::info!(service = %name, %namespace, ?stage, "the upgrade queue has moved");
    }
    let mut statuses = services.iter().filter_map(|it| it.status.as_ref());
    Ok(statuses.all(|status| {
        let upgrade = status.upgrade.as_ref();
        upgrade.is_some_and(|it| it.release == release && it.stage == UpgradeStage::Current)
    }))
}

/// Lists the services, and skips any that this release cannot parse.
async fn list(
    client: &Client,
    namespaces: &[String],
) -> Result<Vec<ByzantineService>, OperatorError> {
    let scoped = |name: &String| Api::namespaced(client.clone(), name);
    let mut apis: Vec<Api<DeserializeGuard<ByzantineService>>> =
        namespaces.iter().map(scoped).collect();
    if apis.is_empty() {
        apis.push(Api::all(client.clone()));
    }
    let mut services = Vec::new();
    for api in apis {
        let mut next = Some(ListParams::default().limit(PAGE));
        while let Some(parameters) = next {
            let page = api.list(&parameters).await;
            let page = page.map_err(|source| failed("list the services".to_owned(), source))?;
            let token = page.metadata.continue_.filter(|it| !it.is_empty());
            next = token.map(|token| parameters.continue_token(&token));
            services.extend(page.items.into_iter().filter_map(|it| it.0.ok()));
        }
    }
    Ok(services)
}
