//! The record of an adoption, in a `ConfigMap` that outlives the resource.
//!
//! A plan either changes the record or acts on it, never both, so every step is written down before
//! it is taken.

use std::collections::BTreeMap;

use byzantine_resource::Problem;
use kube::ResourceExt as _;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::crd::adoption::AdoptionStage;
use crate::observe::observed::Observed;
use crate::shared::names;
use crate::shared::object::{Existing, Kind};

pub(crate) const KEY: &str = "adoption";

/// The progress of an adoption, and the original values that a release restores.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Record {
    pub(crate) stage: AdoptionStage,
    /// When the stage began, in seconds since 1970.
    pub(crate) since: i64,
    pub(crate) deployment: String,
    /// The Deployment's number of pods before the adoption.
    pub(crate) replicas: u64,
    /// The app's port, which the Services targeted before the adoption.
    pub(crate) port: Option<u32>,
    /// The original selector and ports of each Service.
    pub(crate) services: BTreeMap<String, Value>,
    pub(crate) volume: Option<Volume>,
    /// The digest of the volume's files after the Deployment had stopped.
    pub(crate) seed: Option<String>,
    pub(crate) snapshot: Option<Snapshot>,
}

/// Where a Deployment keeps its state.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Volume {
    pub(crate) claim: String,
    pub(crate) sub_path: Option<String>,
}

/// The final snapshot, which returns to the Deployment.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Snapshot {
    pub(crate) digest: String,
    /// The label of the app version that took the snapshot.
    pub(crate) label: String,
    /// The replicas that have the snapshot.
    pub(crate) sources: Vec<u32>,
    /// How many of them must offer the same files.
    pub(crate) agree: u32,
}

impl Record {
    /// The name of the `ConfigMap`.
    pub(crate) fn name(observed: &Observed) -> String {
        format!("{}-adoption", observed.service.name_any())
    }

    /// The `ConfigMap`, if it is the service's.
    pub(crate) fn object(observed: &Observed) -> Option<&Existing> {
        let found = observed.object(Kind::ConfigMap, &Self::name(observed))?;
        let service = observed.service.name_any();
        Some(found).filter(|it| it.label(names::SERVICE_LABEL) == Some(&service))
    }

    pub(crate) fn of(observed: &Observed) -> Result<Option<Self>, Problem> {
        let read = |object: &Existing| {
            let text = object.body["data"][KEY].as_str().unwrap_or_default();
            serde_json::from_str(text).map_err(|error| {
                let next = "restore it, or upgrade the operator to the version that wrote it";
                let place = format!("ConfigMap {}", object.name());
                Problem::new(place, "unreadable", error.to_string(), next)
            })
        };
        Self::object(observed).map(read).transpose()
    }
}

/// Whether the operator creates the Service with the resource's name. No client may reach the
/// replicas before the adoption is recorded, since until then a release copies nothing back.
pub(crate) fn has_own_service(observed: &Observed) -> bool {
    let record = Record::of(observed).ok().flatten();
    record.is_none_or(|it| {
        it.stage >= AdoptionStage::Adopted
            && !it.services.contains_key(&observed.service.name_any())
    })
}
