//! Writes objects and the status to the API server, with server-side apply.

use byzantine_determinism::Secret;
use jiff::Timestamp;
use kube::api::{DeleteParams, DynamicObject, Patch, PatchParams, PostParams, Preconditions};
use kube::{Api, ResourceExt as _};
use serde_json::json;

use super::Target;
use crate::action::Action;
use crate::crd::schema::CHECKED_AT;
use crate::crd::{ByzantineService, Status};
use crate::error::{OperatorError, failed};
use crate::observe::cluster::Cluster;
use crate::render;
use crate::shared::claim_names::mounted_ledger;
use crate::shared::names;
use crate::shared::object::{Existing, Kind, Object};

/// The API server, as the [`Target`] of one service's writes.
pub(crate) struct Service<'a> {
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

/// Whether server-side apply did not produce the desired object. It keeps list items that other
/// field managers own, and these can also make the object invalid. A merge patch replaces the list.
fn is_left_behind(object: &Object, applied: &Result<DynamicObject, kube::Error>) -> bool {
    match applied {
        Ok(now) => serde_json::to_value(now).is_ok_and(|now| !object.is_in(&now)),
        Err(kube::Error::Api(status)) => status.is_invalid(),
        Err(_) => false,
    }
}

impl Cluster {
    /// Returns the [`Target`] for the writes of one service.
    pub(crate) fn service<'a>(&'a self, namespace: &'a str, name: &'a str) -> Service<'a> {
        Service {
            cluster: self,
            namespace,
            name,
        }
    }

    async fn apply(
        &self,
        namespace: &str,
        object: &Object,
        uid: Option<&String>,
    ) -> Result<(), OperatorError> {
        let mut body = object.body.clone();
        // With the UID, the write fails if the object has been deleted since it was observed. The
        // next plan decides whether to create it again.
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

    /// Whether a pod is already terminating, and is a relay's, or its `StatefulSet` now mounts another ledger claim.
    /// Only then is a forced deletion safe, because the old pod may still run when the new one
    /// starts.
    async fn is_superseded(&self, namespace: &str, name: &str) -> Result<bool, OperatorError> {
        let pod = self.named(namespace, Kind::Pod, name.to_owned()).await?;
        let pod = pod.map(|(_, it)| it).filter(Existing::is_going);
        let Some((pod, set)) = pod.zip(name.strip_suffix("-0")) else {
            return Ok(false);
        };
        if pod.label(names::RELAY_LABEL).is_some() {
            return Ok(true);
        }
        let set = self
            .named(namespace, Kind::StatefulSet, set.to_owned())
            .await?;
        // Until the StatefulSet controller has seen the new template, it could use the old one.
        let set = set.map(|(_, it)| it.body);
        let set =
            set.filter(|it| it["status"]["observedGeneration"] == it["metadata"]["generation"]);
        let next = set.as_ref().map(|it| &it["spec"]["template"]);
        let ledgers = mounted_ledger(&pod.body).zip(next.and_then(mounted_ledger));
        Ok(ledgers.is_some_and(|(own, next)| own != next))
    }
}

impl Service<'_> {
    /// Sets `status.checkedAt` to `now`.
    pub(crate) async fn confirm_status(&self, now: i64) -> Result<(), OperatorError> {
        let time = Timestamp::from_second(now).unwrap_or_default().to_string();
        let patch = Patch::Merge(json!({"status": {CHECKED_AT: time}}));
        let parameters = PatchParams {
            field_manager: Some(names::FIELD_MANAGER.to_owned()),
            ..PatchParams::default()
        };
        let services = self.cluster.services(self.namespace);
        let written = services.patch_status(self.name, &parameters, &patch).await;
        let what = || format!("write the status of {}", self.name);
        written.map(drop).map_err(|source| failed(what(), source))
    }
}
