//! What a resolved spec has besides the fields of `spec.app` and `spec.template`.
//!
//! Before planning, the operator folds a pod template into those fields, and stores the rest as
//! [`Parts`] in place of `spec.template.spec`. That spec exists only in memory.

use std::collections::BTreeMap;

use byzantine_resource::{Connections, EnvironmentSource, Spec};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use super::append;
use crate::shared::containers::{self, APP};

/// What else can change the app's responses, and so belongs to its version: parts of a pod template,
/// `spec.app.connections` and `spec.outbound.direct`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Extras {
    /// Further fields of the app's container.
    pub(crate) app: Map<String, Value>,
    pub(crate) containers: Vec<Value>,
    pub(crate) init_containers: Vec<Value>,
    pub(crate) volumes: Vec<Value>,
    #[serde(skip_serializing_if = "Connections::is_default")]
    pub(crate) connections: Connections,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) allows_direct: bool,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Parts {
    pub(crate) extras: Extras,
    /// Further fields of the pod spec.
    pub(crate) settings: Map<String, Value>,
    /// The name of the immutable copy of each `ConfigMap` that an app refers to.
    pub(crate) copies: BTreeMap<String, String>,
    /// The digest of the adopted data with which a `Directory` app starts.
    pub(crate) seed: Option<String>,
}

impl Extras {
    pub(crate) fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// The settings that no rollout changes: `connections` and `allows_direct`.
    pub(crate) const fn switched(&self) -> (Connections, bool) {
        (self.connections, self.allows_direct)
    }

    /// Adds `spec.app.envFrom` after that of a pod template, over which it thus wins.
    pub(crate) fn add_sources(&mut self, sources: &[EnvironmentSource]) {
        for source in sources {
            append(
                self.app.entry("envFrom").or_insert(Value::Null),
                json!(source),
            );
        }
    }

    /// Adds them to a replica's pod spec.
    pub(super) fn add_to(&self, pod: &mut Value) {
        let app = containers::named_mut(pod, APP);
        for (key, value) in &self.app {
            match value.as_array() {
                Some(items) => items
                    .iter()
                    .for_each(|it| append(&mut app[key], it.clone())),
                None => app[key] = value.clone(),
            }
        }
        for (key, items) in [
            ("containers", &self.containers),
            ("initContainers", &self.init_containers),
            ("volumes", &self.volumes),
        ] {
            for item in items {
                append(&mut pod[key], item.clone());
            }
        }
    }
}

impl Parts {
    pub(crate) fn of(spec: &Spec) -> Self {
        let stored = spec.template.spec.as_ref();
        let parts = stored.and_then(|it| Self::deserialize(it).ok());
        parts.unwrap_or_default()
    }

    pub(crate) fn store_in(&self, spec: &mut Spec) {
        spec.template.spec = Some(json!(self));
    }

    /// Adds the further fields to a replica's pod spec.
    pub(super) fn add_settings(&self, pod: &mut Value) {
        for (key, value) in &self.settings {
            match value.as_object() {
                Some(fields) if pod.get(key).is_some() => {
                    for (name, field) in fields {
                        pod[key][name] = field.clone();
                    }
                }
                _ => pod[key] = value.clone(),
            }
        }
    }
}
