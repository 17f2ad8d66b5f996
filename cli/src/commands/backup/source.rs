//! Reads the resource, claims and pod templates of the service to back up.

use byzantine_resource::names::RECORD_ANNOTATION;
use serde_json::Value;

use super::preflight::Pods;
use crate::error::CliError;
use crate::kubernetes::kubectl::{
    Kubectl, RESOURCE, SERVICE_LABEL, STOPPED, failure, items, name_of,
};
use crate::kubernetes::volumes::catalog::{Replica, Role, Volume};
use crate::kubernetes::volumes::objects::{POD_FIELDS, newest_revision, only, portable};
use crate::kubernetes::volumes::placement::allow_avoided_node;

/// A service that can be backed up.
pub(super) struct Source {
    pub(super) resource: Value,
    /// The members whose ledger volumes exist.
    pub(super) replicas: Vec<Replica>,
    /// The ordinals of the members without a ledger volume.
    pub(super) lost: Vec<u64>,
    pub(super) pods: Pods,
}

impl Source {
    pub(super) async fn read(kubectl: &Kubectl, name: &str) -> Result<Self, CliError> {
        let selector = format!("{SERVICE_LABEL}={name}");
        let resource = [RESOURCE, name];
        let (resource, claims, revisions) = tokio::try_join!(
            kubectl.get(&resource),
            kubectl.list("persistentvolumeclaims", &selector),
            kubectl.list("controllerrevisions", &selector),
        )?;
        if resource.is_null() {
            let why = format!(
                "namespace {} has no service {name}",
                kubectl.confirmed_namespace()
            );
            return Err(failure(why, "list the services with kubectl get bzs -A"));
        }
        let pods = Pods::read(kubectl, name).await?;
        pods.check_claims(&claims)?;
        check_settled(&resource)?;
        let (mut replicas, mut lost) = (Vec::new(), Vec::new());
        for ordinal in 0..resource["status"]["replicas"].as_u64().unwrap_or_default() {
            match replica(&resource, ordinal, &claims, &revisions) {
                Some(replica) => replicas.push(replica),
                None => lost.push(ordinal),
            }
        }
        let source = Self {
            resource,
            replicas,
            lost,
            pods,
        };
        source.check_volumes().map(|()| source)
    }

    /// The value of the service's stop annotation.
    pub(super) fn stopped(&self) -> Option<&str> {
        self.resource["metadata"]["annotations"][STOPPED].as_str()
    }

    fn check_volumes(&self) -> Result<(), CliError> {
        let (found, quorum) = (self.replicas.len(), &self.resource["status"]["quorum"]);
        if Some(found as u64) < quorum.as_u64() {
            let lost: Vec<_> = self.lost.iter().map(u64::to_string).collect();
            return Err(failure(
                format_args!(
                    "a backup needs {quorum} ledger volumes to be restorable, and only {found} are \
                     bound: replicas {} have none",
                    lost.join(", ")
                ),
                "if their volumes still exist, bind them again. Otherwise the quorum is lost for \
                 good, and replacing replicas cannot bring it back: keep the remaining claims, \
                 which hold the latest data, and run `byz recover`",
            ));
        }
        let mut ledgers = self.replicas.iter().map(|it| &it.volumes[0].claim);
        match ledgers.find(|it| it["metadata"]["annotations"][RECORD_ANNOTATION].is_null()) {
            None => Ok(()),
            Some(claim) => Err(failure(
                format_args!(
                    "claim {} lacks the annotation {RECORD_ANNOTATION}",
                    name_of(claim)
                ),
                "upgrade the operator, and wait until the service is ready",
            )),
        }
    }
}

/// Whether a replica is on the empty claims of an incarnation that has not enrolled yet.
fn awaits_enrolment(resource: &Value) -> bool {
    let status = &resource["status"];
    items(&resource["spec"]["overrides"]).any(|own| {
        let is_on_new_claims =
            |it: &Value| it["ordinal"] == own["ordinal"] && it["incarnation"] == own["incarnation"];
        items(&status["configuration"]["awaitedKeys"]).any(|it| *it == own["ordinal"])
            && items(&status["members"]).any(is_on_new_claims)
    })
}

fn check_settled(resource: &Value) -> Result<(), CliError> {
    let (name, status) = (name_of(resource), &resource["status"]);
    if items(&resource["spec"]["members"]).next().is_some() {
        return Err(failure(
            format_args!("{name} has members elsewhere, so its replicas here must never go back"),
            "save the Secret, and replace a lost replica instead of restoring it",
        ));
    }
    let stage = status["app"]["switch"]["stage"].as_str();
    let why = if status["membership"].is_null() {
        "has no membership yet"
    } else if status["configuration"]["successor"].is_object() || awaits_enrolment(resource) {
        "is being reconfigured"
    } else if stage.is_some_and(|it| !["Switched", "Refused"].contains(&it)) {
        "is switching its app"
    } else if status["replacing"].is_object() {
        "is replacing a pod"
    } else {
        return Ok(());
    };
    let mut conditions = items(&status["conditions"]);
    if let Some(stall) = conditions.find(|it| it["type"] == "Stalled" && it["status"] == "True") {
        let reason = stall["reason"].as_str().unwrap_or_default();
        let next =
            format!("waiting does not help; `byz status {name}` shows the cause and what to do");
        return Err(failure(
            format_args!("{name} {why}, and is stalled: {reason}"),
            next,
        ));
    }
    let next = "wait until kubectl get bzs shows the phase Ready";
    Err(failure(format_args!("{name} {why}"), next))
}

/// Describes a replica from its newest revision, or returns `None` without a bound ledger claim.
///
/// The app's volume is included only for a `Durable` app: the sidecar restores a `Directory` app
/// from the snapshots beside its ledger.
fn replica(
    resource: &Value,
    ordinal: u64,
    claims: &[Value],
    revisions: &[Value],
) -> Option<Replica> {
    let template = &newest_revision(revisions, ordinal)?["template"];
    let spec = &template["spec"];
    let mounting = |role: Role| {
        let mut all = items(&spec["containers"]).chain(items(&spec["initContainers"]));
        all.find(|it| items(&it["volumeMounts"]).any(|mount| mount["name"] == role.name()))
    };
    let volume = |role: Role| {
        let mounted = items(&spec["volumes"]).find(|it| it["name"] == role.name())?;
        let name = &mounted["persistentVolumeClaim"]["claimName"];
        let claim = claims.iter().find(|it| it["metadata"]["name"] == *name)?;
        let is_being_deleted = claim["metadata"]["deletionTimestamp"].is_string();
        let mut kept = portable(claim, &[]);
        kept["spec"] = only(&claim["spec"], &["accessModes", "resources"]);
        (claim["status"]["phase"] == "Bound" && !is_being_deleted).then_some(Volume {
            role,
            claim: kept,
            security_context: mounting(role)?["securityContext"].clone(),
        })
    };
    let is_durable = resource["spec"]["app"]["state"]["type"] == "Durable";
    let mut volumes = vec![volume(Role::Ledger)?];
    volumes.extend(volume(Role::App).filter(|_| is_durable));
    let sidecar = items(&spec["initContainers"]).find(|it| it["name"] == "sidecar")?;
    Some(Replica {
        ordinal,
        labels: template["metadata"]["labels"].clone(),
        pod: allow_avoided_node(only(spec, &POD_FIELDS), resource, ordinal),
        image: sidecar["image"].as_str()?.to_owned(),
        resources: sidecar["resources"].clone(),
        volumes,
    })
}
