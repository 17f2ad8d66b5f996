//! Reads a service and its objects from the API server, and asks its sidecars for their status.
//!
//! Reads are consistent: lists and gets have no resource version. The exception is the cache in
//! [`Listings`].

mod heartbeat;
mod listings;
mod nodes;
mod references;
mod secret;

use std::collections::BTreeMap;

use byzantine_status::Status as Report;
use futures_util::TryFutureExt as _;
use futures_util::future::{join_all, try_join_all};
use jiff::Timestamp;
use kube::api::{DynamicObject, ListParams};
use kube::core::ApiResource;
use kube::{Api, Client, ResourceExt as _};
use serde_json::json;

use super::network_policies::is_of_other_service;
use super::observed::{Objects, Observed};
use super::pod::PodView;
use super::sidecars::Sidecars;
use crate::crd::ByzantineService;
use crate::error::{OperatorError, failed};
use crate::shared::names;
use crate::shared::object::{Existing, Kind};
use crate::shared::settings::Settings;

pub(crate) use listings::Listings;

/// The clients for the API server and the sidecars, with their caches.
pub(crate) struct Cluster {
    pub(crate) client: Client,
    sidecars: Sidecars,
    listings: Listings,
    nodes: nodes::Nodes,
}

/// An observation, and whether the status is to be confirmed.
pub(crate) struct Examined {
    pub(crate) observed: Observed,
    /// Whether `status.checkedAt` is due to be renewed.
    pub(crate) is_due: bool,
}

impl Cluster {
    /// Uses `client` to reach the API server.
    pub(crate) fn new(client: Client) -> Self {
        Self {
            client,
            sidecars: Sidecars::default(),
            listings: Listings::default(),
            nodes: nodes::Nodes::default(),
        }
    }

    /// The cache of each service's listed objects.
    pub(crate) fn listings(&self) -> &Listings {
        &self.listings
    }

    /// Observes a service. Returns `None` if it does not exist.
    pub(crate) async fn examine(
        &self,
        namespace: &str,
        name: &str,
        settings: Settings,
    ) -> Result<Option<Examined>, OperatorError> {
        let service = self.services(namespace).get_opt(name).await;
        let service = service.map_err(|source| failed(format!("read {name}"), source))?;
        let Some(service) = service else {
            return Ok(None);
        };
        let is_due = heartbeat::is_due(&service, Timestamp::now().as_second());
        let unreadable = |error: serde_json::Error| OperatorError::Unreadable {
            why: error.to_string(),
        };
        let service = serde_json::from_value(json!(service)).map_err(unreadable)?;
        let mut observed = Observed {
            objects: self.objects(namespace, &service).await?,
            service,
            now: Timestamp::now().as_second(),
            reports: BTreeMap::new(),
            zones: BTreeMap::new(),
            architectures: None,
            secret_refusal: None,
            settings,
        };
        self.add_references(&mut observed).await?;
        self.look_for_secret(&mut observed).await?;
        observed.reports = self.answers(&observed.pods()).await;
        self.nodes.describe(&self.client, &mut observed).await;
        Ok(Some(Examined { observed, is_due }))
    }

    pub(crate) fn services(&self, namespace: &str) -> Api<DynamicObject> {
        let resource = ApiResource::erase::<ByzantineService>(&());
        Api::namespaced_with(self.client.clone(), namespace, &resource)
    }

    async fn objects(
        &self,
        namespace: &str,
        service: &ByzantineService,
    ) -> Result<Objects, OperatorError> {
        let name = service.name_any();
        let kinds = Kind::APPLIED.into_iter().chain([Kind::Pod]);
        let lists = kinds.map(|kind| self.listed(namespace, kind, &name));
        let lists = try_join_all(lists).map_ok(|lists| lists.into_iter().flatten().collect());
        let mut objects = self.listings.get_or_list(namespace, &name, lists).await?;
        let missing = Observed::names(service);
        let missing = missing.into_iter().filter(|key| !objects.contains_key(key));
        let found = missing.map(|(kind, name)| self.named(namespace, kind, name));
        let found = try_join_all(found.collect::<Vec<_>>()).await?;
        objects.extend(found.into_iter().flatten());
        Ok(objects)
    }

    /// The objects with the service's label, and the network policies that may select its pods.
    async fn listed(
        &self,
        namespace: &str,
        kind: Kind,
        service: &str,
    ) -> Result<Vec<((Kind, String), Existing)>, OperatorError> {
        let is_policy = kind == Kind::NetworkPolicy;
        let mut selector = ListParams::default();
        if !is_policy {
            selector = selector.labels(&format!("{}={service}", names::SERVICE_LABEL));
        }
        let list = self.api(namespace, kind).list(&selector).await;
        let list = list.map_err(|source| failed(format!("list {kind}s of {service}"), source))?;
        let keyed = list.items.into_iter().map(|object| keyed(kind, object));
        let kept = keyed.filter(|(_, it)| !is_policy || !is_of_other_service(it, service));
        Ok(kept.collect())
    }

    pub(crate) async fn named(
        &self,
        namespace: &str,
        kind: Kind,
        name: String,
    ) -> Result<Option<((Kind, String), Existing)>, OperatorError> {
        let object = self.api(namespace, kind).get_opt(&name).await;
        let object = object.map_err(|source| failed(format!("read {kind} {name}"), source))?;
        Ok(object.map(|object| keyed(kind, object)))
    }

    pub(crate) fn api(&self, namespace: &str, kind: Kind) -> Api<DynamicObject> {
        Api::namespaced_with(self.client.clone(), namespace, &kind.resource())
    }

    async fn answers(&self, pods: &BTreeMap<u32, PodView>) -> BTreeMap<u32, Report> {
        let asked = pods.iter().filter_map(|(ordinal, pod)| {
            let address = pod.address.as_ref().filter(|_| !pod.going)?;
            Some(async move { (*ordinal, self.sidecars.answer(address).await) })
        });
        let answers = join_all(asked).await.into_iter();
        answers
            .filter_map(|(ordinal, answer)| Some((ordinal, answer?)))
            .collect()
    }
}

/// Returns an object with its key. Adds `apiVersion` and `kind`, which the items of a list lack.
fn keyed(kind: Kind, mut object: DynamicObject) -> ((Kind, String), Existing) {
    object.metadata.managed_fields = None;
    let (name, resource) = (object.name_any(), kind.resource());
    let mut body = serde_json::to_value(object).expect("an object from the API server is JSON");
    body["apiVersion"] = json!(resource.api_version);
    body["kind"] = json!(resource.kind);
    ((kind, name), Existing { body })
}
