//! The API server and the sidecars: reads everything that a plan rests on, and writes what it says.
//!
//! Reads are consistent: lists and gets without a resource version. The exception is [`Listings`].

mod heartbeat;
mod listings;
mod nodes;
mod references;

use std::collections::BTreeMap;

use byzantine_determinism::Secret;
use byzantine_status::{LedgerStatus, OutboundStatus};
use futures_util::TryFutureExt as _;
use futures_util::future::{join_all, try_join_all};
use jiff::Timestamp;
use kube::api::{
    DeleteParams, DynamicObject, ListParams, Patch, PatchParams, PostParams, Preconditions,
};
use kube::core::ApiResource;
use kube::{Api, Client, ResourceExt as _};
use serde_json::json;

use crate::action::Action;
use crate::claim_names::mounted_ledger;
use crate::crd::{ByzantineService, Status};
use crate::error::OperatorError;
use crate::names;
use crate::object::{Existing, Kind, Object};
use crate::observed::{Objects, Observed};
use crate::pod::PodView;
use crate::reconcile::Target;
use crate::render;
use crate::settings::Settings;
use crate::sidecars::{Answer, Sidecars};

pub use listings::Listings;

/// The API server and the sidecars.
pub struct Cluster {
    client: Client,
    sidecars: Sidecars,
    listings: Listings,
    nodes: nodes::Nodes,
}

/// A service as it was found.
pub(crate) struct Examined {
    pub(crate) observed: Observed,
    /// Whether its status is to be confirmed.
    pub(crate) is_due: bool,
    /// What each sidecar says of its ledger.
    pub(crate) ledgers: BTreeMap<u32, LedgerStatus>,
    /// What each replica that answered says of its app's connections.
    pub(crate) outbound: BTreeMap<u32, Option<OutboundStatus>>,
}

impl Cluster {
    /// Speaks to that API server.
    pub fn new(client: Client) -> Self {
        Self {
            client,
            sidecars: Sidecars::default(),
            listings: Listings::default(),
            nodes: nodes::Nodes::default(),
        }
    }

    /// What it remembers of earlier lists.
    pub fn listings(&self) -> &Listings {
        &self.listings
    }

    /// Everything about a service; nothing, if there is none of that name.
    ///
    /// # Errors
    /// [`OperatorError::Cluster`].
    pub async fn observe(
        &self,
        namespace: &str,
        name: &str,
        settings: Settings,
    ) -> Result<Option<Observed>, OperatorError> {
        let found = self.examine(namespace, name, settings).await?;
        Ok(found.map(|it| it.observed))
    }

    /// Like `observe`, and also returns the details that no plan depends on.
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
            settings,
        };
        self.add_references(&mut observed).await?;
        let pods = observed.pods();
        let (mut ledgers, mut outbound) = (BTreeMap::new(), BTreeMap::new());
        let (mut causes, mut held) = (BTreeMap::new(), BTreeMap::new());
        for (ordinal, answer) in self.answers(&pods).await {
            observed.reports.insert(ordinal, answer.report);
            causes.insert(ordinal, answer.causes);
            held.extend(answer.held_data.map(|it| (ordinal, it)));
            ledgers.extend(answer.ledger.map(|it| (ordinal, it)));
            outbound.insert(ordinal, answer.outbound);
        }
        observed.set_causes(&causes);
        observed.set_held_data(&held);
        self.nodes.describe(&self.client, &mut observed).await;
        Ok(Some(Examined {
            observed,
            is_due,
            ledgers,
            outbound,
        }))
    }

    fn services(&self, namespace: &str) -> Api<DynamicObject> {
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
        let lists = kinds.map(|kind| self.labelled(namespace, kind, &name));
        let lists = try_join_all(lists).map_ok(|lists| lists.into_iter().flatten().collect());
        let mut objects = self.listings.get_or_list(namespace, &name, lists).await?;
        let missing = Observed::names(service);
        let missing = missing.into_iter().filter(|key| !objects.contains_key(key));
        let found = missing.map(|(kind, name)| self.named(namespace, kind, name));
        let found = try_join_all(found.collect::<Vec<_>>()).await?;
        objects.extend(found.into_iter().flatten());
        Ok(objects)
    }

    async fn labelled(
        &self,
        namespace: &str,
        kind: Kind,
        service: &str,
    ) -> Result<Vec<((Kind, String), Existing)>, OperatorError> {
        let selector = ListParams::default().labels(&format!("{}={service}", names::SERVICE_LABEL));
        let list = self.api(namespace, kind).list(&selector).await;
        let list = list.map_err(|source| failed(format!("list {kind}s of {service}"), source))?;
        let keyed = list.items.into_iter().map(|object| keyed(kind, object));
        Ok(keyed.collect())
    }

    async fn named(
        &self,
        namespace: &str,
        kind: Kind,
        name: String,
    ) -> Result<Option<((Kind, String), Existing)>, OperatorError> {
        let object = self.api(namespace, kind).get_opt(&name).await;
        let object = object.map_err(|source| failed(format!("read {kind} {name}"), source))?;
        Ok(object.map(|object| keyed(kind, object)))
    }

    fn api(&self, namespace: &str, kind: Kind) -> Api<DynamicObject> {
        Api::namespaced_with(self.client.clone(), namespace, &kind.resource())
    }

    async fn answers(&self, pods: &BTreeMap<u32, PodView>) -> BTreeMap<u32, Answer> {
        let asked = pods.iter().filter_map(|(ordinal, pod)| {
            let address = pod.address.as_ref().filter(|_| !pod.going)?;
            Some(async move { (*ordinal, self.sidecars.answer(address).await) })
        });
        let answers = join_all(asked).await.into_iter();
        answers
            .filter_map(|(ordinal, answer)| Some((ordinal, answer?)))
            .collect()
    }

    async fn apply(
        &self,
        namespace: &str,
        object: &Object,
        uid: Option<&String>,
    ) -> Result<(), OperatorError> {
        let mut body = object.body.clone();
        // Whoever deleted it since must not find it made anew: that is for the next plan.
        if let Some(uid) = uid {
            body["metadata"]["uid"] = json!(uid);
        }
        let parameters = PatchParams::apply(names::FIELD_MANAGER).force();
        let api = self.api(namespace, object.kind);
        let applied = api
            .patch(&object.name, &parameters, &Patch::Apply(&body))
            .await;
        let applied = if uid.is_some() && is_left_behind(object, &applied) {
            let ours = PatchParams {
                field_manager: Some(names::FIELD_MANAGER.to_owned()),
                ..PatchParams::default()
            };
            api.patch(&object.name, &ours, &Patch::Merge(&body)).await
        } else {
            applied
        };
        let what = || format!("apply {} {}", object.kind, object.name);
        applied.map(drop).map_err(|source| failed(what(), source))
    }

    async fn conceal(&self, namespace: &str, object: &Object) -> Result<(), OperatorError> {
        let mut bytes = [0; 32];
        getrandom::fill(&mut bytes).expect("every supported system has random bytes");
        let mut body = object.body.clone();
        if body["stringData"][render::KEY].is_null() {
            body["stringData"][render::KEY] = json!(*Secret::new(bytes).to_hex());
        }
        let object = serde_json::from_value(body).expect("it has a name and a kind");
        let api = self.api(namespace, Kind::Secret);
        match api.create(&PostParams::default(), &object).await {
            Err(kube::Error::Api(status)) if status.is_already_exists() => Ok(()),
            made => made
                .map(drop)
                .map_err(|source| failed("create the Secret".to_owned(), source)),
        }
    }

    async fn delete(
        &self,
        namespace: &str,
        kind: Kind,
        name: &str,
        uid: &str,
    ) -> Result<(), OperatorError> {
        let only = Preconditions {
            uid: Some(uid.to_owned()),
            resource_version: None,
        };
        let mut parameters = DeleteParams::background().preconditions(only);
        if kind == Kind::Pod && self.is_superseded(namespace, name).await? {
            parameters = parameters.grace_period(0);
        }
        let deleted = self.api(namespace, kind).delete(name, &parameters).await;
        let what = || format!("delete {kind} {name}");
        deleted.map(drop).map_err(|source| failed(what(), source))
    }

    /// Whether a pod is terminating already, and its `StatefulSet` would give the next one another
    /// ledger. Only then may the next one start while this one is perhaps still running.
    async fn is_superseded(&self, namespace: &str, name: &str) -> Result<bool, OperatorError> {
        let pod = self.named(namespace, Kind::Pod, name.to_owned()).await?;
        let pod = pod.map(|(_, it)| it).filter(Existing::is_going);
        let Some((pod, set)) = pod.zip(name.strip_suffix("-0")) else {
            return Ok(false);
        };
        let set = self
            .named(namespace, Kind::StatefulSet, set.to_owned())
            .await?;
        // Its controller could otherwise make the next pod from the template before.
        let set = set.map(|(_, it)| it.body);
        let set =
            set.filter(|it| it["status"]["observedGeneration"] == it["metadata"]["generation"]);
        let next = set.as_ref().map(|it| &it["spec"]["template"]);
        let ledgers = mounted_ledger(&pod.body).zip(next.and_then(mounted_ledger));
        Ok(ledgers.is_some_and(|(own, next)| own != next))
    }

    /// One service, to write what was decided about it.
    pub fn service<'a>(&'a self, namespace: &'a str, name: &'a str) -> Service<'a> {
        Service {
            cluster: self,
            namespace,
            name,
        }
    }
}

/// One service of the cluster.
pub struct Service<'a> {
    cluster: &'a Cluster,
    namespace: &'a str,
    name: &'a str,
}

impl Target for Service<'_> {
    async fn perform(&self, action: &Action) -> Result<(), OperatorError> {
        let (cluster, namespace) = (self.cluster, self.namespace);
        match action {
            Action::Apply { object, uid } => cluster.apply(namespace, object, uid.as_ref()).await,
            Action::Conceal(object) => cluster.conceal(namespace, object).await,
            Action::Delete { kind, name, uid } => cluster.delete(namespace, *kind, name, uid).await,
        }
    }

    async fn write_status(
        &self,
        status: &Status,
        resource_version: &str,
    ) -> Result<String, OperatorError> {
        let (client, name) = (self.cluster.client.clone(), self.name);
        let services: Api<ByzantineService> = Api::namespaced(client, self.namespace);
        let metadata = json!({"name": name, "resourceVersion": resource_version});
        let mut body = json!({"metadata": metadata, "status": status});
        body["apiVersion"] = json!(byzantine_resource::API_VERSION);
        body["kind"] = json!(byzantine_resource::KIND);
        let parameters = PatchParams::apply(names::FIELD_MANAGER).force();
        let written = services
            .patch_status(name, &parameters, &Patch::Apply(&body))
            .await;
        let what = || format!("write the status of {name}");
        let written = written.map_err(|source| failed(what(), source))?;
        Ok(written.resource_version().unwrap_or_default())
    }
}

/// What others put into a list stays there when ours is applied, and may not go with it.
fn is_left_behind(object: &Object, applied: &Result<DynamicObject, kube::Error>) -> bool {
    match applied {
        Ok(now) => serde_json::to_value(now).is_ok_and(|now| !object.is_in(&now)),
        Err(kube::Error::Api(status)) => status.is_invalid(),
        Err(_) => false,
    }
}

/// The items of a list do not say what they are; here they do.
fn keyed(kind: Kind, mut object: DynamicObject) -> ((Kind, String), Existing) {
    object.metadata.managed_fields = None;
    let (name, resource) = (object.name_any(), kind.resource());
    let mut body = serde_json::to_value(object).expect("an object from the API server is JSON");
    body["apiVersion"] = json!(resource.api_version);
    body["kind"] = json!(resource.kind);
    ((kind, name), Existing { body })
}

pub(crate) fn failed(what: String, source: kube::Error) -> OperatorError {
    OperatorError::Cluster { what, source }
}
