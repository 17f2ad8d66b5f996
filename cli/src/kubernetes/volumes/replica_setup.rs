//! The data that a recovery needs to create the replicas' volumes without the operator. An online
//! backup includes it.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::objects::{POD_FIELDS, RECORD, newest_revision, only};
use crate::error::CliError;
use crate::kubernetes::kubectl::{
    Kubectl, REPLICA_LABEL, SERVICE_LABEL, annotation, failure, incarnation_in, items, name_of,
};

/// The file of a [`ReplicaSetup`] in an online backup.
pub(crate) const REPLICA_SETUP_FILE: &str = "replicas.json";

/// The annotation of a ledger claim that gives the incarnation for which the claim was created.
pub(crate) const INCARNATION: &str = "byzantine.dev/incarnation";

/// The label of a new claim until the recovery hands the claim to the service. Its value is the
/// service's name.
pub(crate) const PENDING_LABEL: &str = "byzantine.dev/recovering";

/// The prefix of the keys under which the operator pins the digests of recoveries.
const RECOVERY_PIN: &str = "recovery-";

/// The operator's record of a service, and the settings of its replicas.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct ReplicaSetup {
    record: Value,
    /// The template of each replica, indexed by ordinal.
    replicas: Vec<Template>,
}

/// What a pod needs to run where a replica would, and as its sidecar's user.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Template {
    pub(crate) labels: BTreeMap<String, String>,
    pub(crate) pod: Value,
    pub(crate) resources: Value,
    pub(crate) security_context: Value,
    /// The text of the sidecar's configuration file.
    pub(crate) config: String,
    /// Only a recovery from survivors reads the app's volume, so a backup omits this field.
    #[serde(skip)]
    pub(crate) app: Option<AppVolume>,
}

/// The volume of a `Directory` app, as its sidecar mounts it.
#[derive(Debug, Clone)]
pub(crate) struct AppVolume {
    pub(crate) claim: String,
    pub(crate) path: String,
    /// The ledger claim that records what the app's volume holds.
    pub(crate) ledger: String,
}

impl ReplicaSetup {
    /// Reads the record and the templates from the cluster. The result may be incomplete; see
    /// [`Self::check`].
    pub(crate) async fn read(kubectl: &Kubectl, resource: &Value) -> Result<Self, CliError> {
        let selector = format!("{SERVICE_LABEL}={}", name_of(resource));
        // The old claims may all be lost while a recovery is interrupted.
        let pending = format!("{PENDING_LABEL}={}", name_of(resource));
        let mut claims = kubectl.list("persistentvolumeclaims", &pending).await?;
        claims.extend(kubectl.list("persistentvolumeclaims", &selector).await?);
        let revisions = kubectl.list("controllerrevisions", &selector).await?;
        let genesis = &resource["status"]["membership"]["genesis"];
        let records = claims
            .iter()
            .filter_map(|it| annotation(it, RECORD))
            .filter_map(|it| serde_json::from_str::<Value>(it).ok())
            .filter(|it| it["status"]["membership"]["genesis"] == *genesis);
        let newest = records.max_by_key(|it| it["status"]["configuration"]["number"].as_u64());
        let replicas = (0..).map_while(|it| Template::of(newest_revision(&revisions, it)?));
        Ok(Self {
            record: newest.unwrap_or_default(),
            replicas: replicas.collect(),
        })
    }

    pub(crate) const fn record(&self) -> &Value {
        &self.record
    }

    /// Fails unless there is a record, and a template for each of the first `members` replicas.
    pub(crate) fn check(&self, members: usize) -> Result<(), CliError> {
        let why = if self.membership().is_empty() || !self.record["pins"].is_object() {
            format!("no ledger claim has the annotation {RECORD}")
        } else if self.replicas.len() < members {
            format!("replica {} has no ControllerRevision", self.replicas.len())
        } else {
            return Ok(());
        };
        let next = "check that the operator of this release runs, and has seen the service";
        Err(failure(why, next))
    }

    pub(crate) fn templates(&self) -> &[Template] {
        &self.replicas
    }

    /// The text of the membership of epoch 0.
    pub(crate) fn membership(&self) -> &str {
        self.record["epochs"]["0"].as_str().unwrap_or_default()
    }

    /// The number of the last configuration that the operator knew.
    pub(crate) fn configuration(&self) -> u64 {
        let number = &self.record["status"]["configuration"]["number"];
        number.as_u64().unwrap_or_default()
    }

    /// The incarnation of a replica's last volume that the operator knew.
    pub(crate) fn incarnation(&self, ordinal: usize) -> u64 {
        incarnation_in(&self.record["status"]["members"], ordinal)
    }

    /// The digests of earlier recoveries.
    pub(crate) fn accepted(&self) -> Vec<String> {
        let pins = self.record["pins"].as_object().into_iter().flatten();
        let recoveries = pins.filter(|(key, _)| key.starts_with(RECOVERY_PIN));
        let digests = recoveries.filter_map(|(_, digest)| digest.as_str());
        digests.map(str::to_owned).collect()
    }

    /// The record's text after a recovery with this digest.
    pub(crate) fn record_after(&self, digest: &str) -> String {
        let mut record = self.record.clone();
        record["pins"][pin(digest)] = json!(digest);
        record.to_string()
    }

    /// The ledger claim of a new incarnation, as the operator would make it.
    pub(crate) fn claim(&self, resource: &Value, ordinal: usize, incarnation: u64) -> Value {
        let (name, ledger) = (name_of(resource), &resource["spec"]["storage"]["ledger"]);
        let mut labels = lasting_labels(name);
        labels[REPLICA_LABEL] = json!(ordinal.to_string());
        json!({
            "apiVersion": "v1",
            "kind": "PersistentVolumeClaim",
            "metadata": {
                "name": ledger_claim(name, ordinal, incarnation),
                "labels": labels,
                "annotations": {
                    INCARNATION: incarnation.to_string(),
                    RECORD: self.record.to_string(),
                },
            },
            "spec": {
                "accessModes": [ledger["accessMode"]],
                "storageClassName": ledger["storageClassName"],
                "resources": {"requests": {"storage": ledger["size"]}},
            },
        })
    }
}

impl Template {
    fn of(revision: &Value) -> Option<Self> {
        let template = &revision["template"];
        let mut containers = items(&template["spec"]["initContainers"]);
        let sidecar = containers.find(|it| it["name"] == "sidecar")?;
        Some(Self {
            labels: serde_json::from_value(template["metadata"]["labels"].clone()).ok()?,
            pod: only(&template["spec"], &POD_FIELDS),
            resources: sidecar["resources"].clone(),
            security_context: sidecar["securityContext"].clone(),
            config: revision["config"].as_str()?.to_owned(),
            app: AppVolume::of(&template["spec"], sidecar),
        })
    }
}

impl AppVolume {
    fn of(pod: &Value, sidecar: &Value) -> Option<Self> {
        let claim = |name: &str| {
            let volume = items(&pod["volumes"]).find(|it| it["name"] == name)?;
            Some(
                volume["persistentVolumeClaim"]["claimName"]
                    .as_str()?
                    .to_owned(),
            )
        };
        let mount = items(&sidecar["volumeMounts"]).find(|it| it["name"] == "app")?;
        Some(Self {
            claim: claim("app")?,
            path: mount["mountPath"].as_str()?.to_owned(),
            ledger: claim("ledger")?,
        })
    }
}

/// The key under which a recovery's digest is pinned. The operator passes the pinned digests to
/// replicas that join.
pub(crate) fn pin(digest: &str) -> String {
    format!("{RECOVERY_PIN}{digest:.16}")
}

/// The labels of objects that may outlive the resource.
pub(crate) fn lasting_labels(service: &str) -> Value {
    json!({
        "app.kubernetes.io/name": "byzantine",
        "app.kubernetes.io/managed-by": "byzantine-operator",
        SERVICE_LABEL: service,
    })
}

pub(crate) fn ledger_claim(service: &str, ordinal: usize, incarnation: u64) -> String {
    match incarnation {
        0 | 1 => format!("{service}-{ordinal}-ledger"),
        later => format!("{service}-{ordinal}-ledger.i{later}"),
    }
}

/// The incarnation that a replica has in the spec.
pub(crate) fn wanted_incarnation(resource: &Value, ordinal: usize) -> u64 {
    incarnation_in(&resource["spec"]["overrides"], ordinal)
}
