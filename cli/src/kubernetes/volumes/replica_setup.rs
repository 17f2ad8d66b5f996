//! The data that a recovery needs to create the replicas' volumes without the operator. An online
//! backup includes it.

use std::collections::BTreeMap;

use byzantine_resource::ClaimRecord;
use byzantine_resource::claim_names::ClaimNames;
use byzantine_resource::names::{self, RECORD_ANNOTATION};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::objects::{POD_FIELDS, newest_revision, only};
use crate::error::CliError;
use crate::kubernetes::kubectl::{
    Kubectl, SERVICE_LABEL, annotation, failure, incarnation_in, items, name_of,
};

/// The file of a [`ReplicaSetup`] in an online backup.
pub(crate) const REPLICA_SETUP_FILE: &str = "replicas.json";

/// The label of a new claim until the recovery hands the claim to the service. Its value is the
/// service's name.
pub(crate) const PENDING_LABEL: &str = "byzantine.dev/recovering";

/// The operator's record of a service, and the settings of its replicas.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct ReplicaSetup {
    record: ClaimRecord,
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
        let genesis = resource["status"]["membership"]["genesis"].as_str();
        let records = claims.iter().filter_map(record_on);
        let own = records.filter(|record| record.genesis_digest() == genesis);
        let newest = own.max_by_key(ClaimRecord::configuration);
        let replicas = (0..).map_while(|it| Template::of(newest_revision(&revisions, it)?));
        Ok(Self {
            record: newest.unwrap_or_default(),
            replicas: replicas.collect(),
        })
    }

    pub(crate) const fn record(&self) -> &ClaimRecord {
        &self.record
    }

    /// Fails unless there is a record, and a template for each of the first `members` replicas.
    pub(crate) fn check(&self, members: usize) -> Result<(), CliError> {
        let why = if self.membership().is_empty() {
            format!("no ledger claim has the annotation {RECORD_ANNOTATION}")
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
        self.record.genesis().unwrap_or_default()
    }

    /// The ledger claim of a new incarnation, as the operator would make it.
    pub(crate) fn claim(&self, resource: &Value, ordinal: usize, incarnation: u64) -> Value {
        let (name, ledger) = (name_of(resource), &resource["spec"]["storage"]["ledger"]);
        json!({
            "apiVersion": "v1",
            "kind": "PersistentVolumeClaim",
            "metadata": {
                "name": ClaimNames::new(name, ordinal, incarnation).ledger(),
                "labels": names::volume_labels(name, ordinal),
                "annotations": {
                    names::INCARNATION_ANNOTATION: incarnation.to_string(),
                    RECORD_ANNOTATION: json!(self.record).to_string(),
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

/// The operator's record on a ledger claim.
pub(crate) fn record_on(claim: &Value) -> Option<ClaimRecord> {
    serde_json::from_str(annotation(claim, RECORD_ANNOTATION)?).ok()
}

/// The incarnation that a replica has in the spec.
pub(crate) fn wanted_incarnation(resource: &Value, ordinal: usize) -> u64 {
    incarnation_in(&resource["spec"]["overrides"], ordinal)
}
