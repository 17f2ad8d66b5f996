//! What one replica runs: its template, its configuration, and the version of its app.
//!
//! A revision is kept whole, so that a pod that comes back is the one that was, whatever the spec
//! or the operator say by then.

use std::collections::BTreeMap;

use byzantine_proof::INITIAL_VERSION;
use byzantine_resource::{
    Application, Cors, EnvironmentVariable, FileMount, Http, ReplicaOverride, Spec,
};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::{Extras, Parts, Subject, config, pod, references};
use crate::claim_names::{ClaimNames, mounted_ledger};
use crate::digest;
use crate::names;
use crate::object::{Existing, Kind, Object};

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
    /// What a pod template adds.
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

    /// The same with references to the copies.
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

/// What a sidecar's file says about configuration 0 and its app. Changes of members and HTTP
/// settings leave it unchanged, so they restart no pod.
#[derive(Clone, Copy)]
pub(crate) struct Origins<'a> {
    /// The number of replicas in epoch 0.
    pub(crate) replicas: u32,
    /// The HTTP settings that the service started with.
    pub(crate) http: &'a Http,
    /// The label of the app's version, which only a switch changes.
    pub(crate) version: &'a str,
    /// When the service was first created, in milliseconds since 1970.
    pub(crate) start: i64,
}

impl<'a> Origins<'a> {
    /// The label, unless it is that of the first version, which earlier sidecars would refuse.
    pub(super) fn later_version(&self) -> Option<&'a str> {
        Some(self.version).filter(|it| *it != INITIAL_VERSION)
    }

    /// Those of a new service.
    pub(super) fn new(subject: Subject<'_>, http: &'a Http) -> Self {
        let replicas = subject.service.spec.replica_count();
        Self {
            replicas,
            http,
            version: INITIAL_VERSION,
            start: super::created(subject),
        }
    }
}

/// What one replica runs.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Revision {
    /// The version of its app.
    pub app: AppVersion,
    /// The label of that version, unless the service was created with it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub version: Option<String>,
    /// How HTTP is treated, without what may differ between replicas.
    pub http: Http,
    /// The sidecar's configuration.
    pub config: String,
    /// The pod template, without the annotation that names this revision.
    pub template: Value,
}

impl Revision {
    /// What a replica runs with that version of the app and that treatment of HTTP, and the spec's
    /// everything else.
    pub fn new(subject: Subject<'_>, ordinal: u32, app: AppVersion, http: &Http) -> Self {
        Self::of(subject, ordinal, app, Origins::new(subject, http))
    }

    /// What a replica of an existing service runs.
    pub(crate) fn of(
        subject: Subject<'_>,
        ordinal: u32,
        app: AppVersion,
        origins: Origins<'_>,
    ) -> Self {
        let config = config::replica_config(subject, ordinal, origins);
        let template = pod::template(subject, ordinal, &app.mounted(), origins.version, &config);
        Self {
            app,
            version: origins.later_version().map(str::to_owned),
            http: agreed(origins.http),
            config,
            template,
        }
    }

    /// The same on those claims.
    pub(crate) fn on(mut self, claims: &ClaimNames) -> Self {
        let app = claims.app(self.label());
        let volumes = self.template["spec"]["volumes"].as_array_mut();
        for volume in volumes.into_iter().flatten() {
            let claim = match volume["name"].as_str() {
                Some("ledger") => claims.ledger(),
                Some("app") => app.clone(),
                _ => continue,
            };
            volume["persistentVolumeClaim"]["claimName"] = json!(claim);
        }
        self
    }

    /// The name of its ledger claim.
    pub(crate) fn ledger(&self) -> Option<&str> {
        mounted_ledger(&self.template)
    }

    /// Its name among the revisions of its replica.
    pub fn digest(&self) -> String {
        digest::short(&json!([self.template, self.config]))
    }

    /// The label of its app's version.
    pub(crate) fn label(&self) -> &str {
        self.version.as_deref().unwrap_or(INITIAL_VERSION)
    }

    /// The image of its sidecar.
    pub(crate) fn sidecar_image(&self) -> &Value {
        &self.template["spec"]["initContainers"][0]["image"]
    }

    /// The pod template, with the annotation that names this revision.
    pub fn marked_template(&self) -> Value {
        let mut template = self.template.clone();
        template["metadata"]["annotations"][names::REVISION_ANNOTATION] = json!(self.digest());
        template
    }

    /// The object that keeps it. Of a replica's revisions the one with the highest number is the
    /// assigned one; `failed` says why it must not be tried again.
    pub fn keep(
        &self,
        subject: Subject<'_>,
        ordinal: u32,
        number: i64,
        failed: Option<&str>,
    ) -> Object {
        let mut metadata = subject.replica_metadata(ordinal);
        if let Some(reason) = failed {
            metadata["annotations"] = json!({names::FAILED_ANNOTATION: reason});
        }
        let replica = names::replica(&subject.name(), ordinal);
        let body = json!({"metadata": metadata, "revision": number, "data": self});
        let name = format!("{replica}-{}", self.digest());
        Object::new(Kind::ControllerRevision, name, body)
    }

    /// What an object keeps, if it can be read.
    pub fn kept(existing: &Existing) -> Option<Self> {
        serde_json::from_value(existing.body.get("data")?.clone()).ok()
    }
}

/// What decides request identities and leaves; which pages may call does not.
pub(crate) fn agreed(http: &Http) -> Http {
    Http {
        cors: Cors::default(),
        behavior: None,
        ..http.clone()
    }
}
