//! The version of a replica's app.

use std::collections::BTreeMap;

use byzantine_resource::{Application, EnvironmentVariable, FileMount, ReplicaOverride, Spec};
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::{Extras, Parts, references};
use crate::shared::digest;

/// The part of a replica that decides its answers, which all replicas change together.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct AppVersion {
    /// The image.
    pub image: String,
    /// Its entry point.
    pub command: Vec<String>,
    /// Its arguments.
    pub args: Vec<String>,
    /// Its environment.
    pub env: Vec<EnvironmentVariable>,
    /// Its files.
    pub files: Vec<FileMount>,
    /// What a pod template adds, `spec.app.connections` and `spec.outbound.direct`.
    #[serde(default, skip_serializing_if = "Extras::is_empty")]
    pub extras: Extras,
    /// The immutable copy that stands in for each `ConfigMap`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub copies: BTreeMap<String, String>,
}

impl AppVersion {
    /// What the spec asks replica `ordinal` to run.
    pub fn wanted(spec: &Spec, ordinal: u32) -> Self {
        Self::resolved(spec, spec.override_of(ordinal))
    }

    /// What the spec asks replicas without an override to run.
    pub(crate) fn shared(spec: &Spec) -> Self {
        Self::resolved(spec, None)
    }

    fn resolved(spec: &Spec, own: Option<&ReplicaOverride>) -> Self {
        let (parts, mut version) = (Parts::of(spec), Self::common(&spec.app));
        version.extras = parts.extras;
        own.into_iter()
            .fold(version, Self::with)
            .copying(&parts.copies)
    }

    /// Takes the copy of each `ConfigMap` that it refers to and has no copy of yet.
    pub(crate) fn copying(mut self, copies: &BTreeMap<String, String>) -> Self {
        if !copies.is_empty() {
            let used = references::config_maps(json!([self.env, self.files, self.extras]));
            for (name, copy) in copies.iter().filter(|(name, _)| used.contains_key(*name)) {
                self.copies.entry(name.clone()).or_insert(copy.clone());
            }
        }
        self
    }

    /// Returns this version with references to the copies of its `ConfigMap` objects.
    pub(super) fn mounted(&self) -> Self {
        let mut version = json!(self);
        for key in ["env", "files", "extras"] {
            if let Some(part) = version.get_mut(key) {
                references::redirect(part, &self.copies);
            }
        }
        serde_json::from_value(version).expect("only names have changed")
    }

    /// What `spec.app` says of the version.
    pub fn common(app: &Application) -> Self {
        Self {
            image: app.image.clone(),
            command: app.command.clone(),
            args: app.args.clone(),
            env: app.env.clone(),
            files: app.files.clone(),
            extras: Extras::default(),
            copies: BTreeMap::new(),
        }
    }

    /// Whether no override gives that replica a version of its own.
    pub(crate) fn is_common(spec: &Spec, ordinal: u32) -> bool {
        spec.override_of(ordinal).is_none_or(|own| {
            own.image.is_none()
                && own.command.is_empty()
                && own.args.is_empty()
                && own.env.is_empty()
        })
    }

    /// An override takes the place of what it names; variables of the same name are replaced.
    fn with(mut self, own: &ReplicaOverride) -> Self {
        if let Some(image) = &own.image {
            self.image.clone_from(image);
        }
        if !own.command.is_empty() {
            self.command.clone_from(&own.command);
        }
        if !own.args.is_empty() {
            self.args.clone_from(&own.args);
        }
        let replaced = |variable: &EnvironmentVariable| {
            own.env.iter().all(|other| other.name != variable.name)
        };
        self.env.retain(replaced);
        self.env.extend(own.env.iter().cloned());
        self
    }

    /// Short enough to be printed.
    pub fn digest(&self) -> String {
        digest::short(&json!(self))
    }
}
