//! The app behind the sidecars.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::security_context::SecurityContext;
use crate::text::DurationText;

/// `spec.app`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Application {
    /// The container image.
    #[schemars(extend("format" = "image"))]
    pub image: String,
    /// The container's entry point instead of the image's.
    #[serde(default)]
    #[schemars(length(max = 64))]
    pub command: Vec<String>,
    /// Its arguments.
    #[serde(default)]
    #[schemars(length(max = 64))]
    pub args: Vec<String>,
    /// Its environment, at most 64 variables.
    #[serde(default)]
    #[schemars(length(max = 64), extend("x-kubernetes-list-type" = "map"))]
    #[schemars(extend("x-kubernetes-list-map-keys" = ["name"]))]
    pub env: Vec<EnvironmentVariable>,
    /// Configuration mounted as files.
    #[serde(default)]
    #[schemars(length(max = 64))]
    pub files: Vec<FileMount>,
    /// The port that it listens on.
    #[serde(default = "default_port")]
    #[schemars(range(min = 1, max = 65_535))]
    pub port: u32,
    /// A path that answers 200 while the app is well; asked often and outside the order. If absent,
    /// the app is well while it answers anything but a 5xx to `GET /`.
    #[serde(default)]
    #[schemars(extend("format" = "path"))]
    pub health_path: Option<String>,
    /// Kubernetes resource requests and limits.
    #[serde(default)]
    #[schemars(schema_with = "crate::text::kubernetes_object")]
    pub resources: BTreeMap<String, Value>,
    /// As whom it runs.
    #[serde(default)]
    pub security_context: SecurityContext,
    /// How long one request may take before its result counts as lost here.
    #[serde(default = "default_timeout")]
    #[schemars(extend("format" = "duration from 10ms"))]
    pub timeout: DurationText,
    /// Whether GET and HEAD may run on the app at the same time, 16 at once. It must then change
    /// nothing on any of them, and answer each as if it were alone. Reads of a quick app gain a
    /// quarter from it, those of a slow one much more; a `Durable` app gets one request after the
    /// other all the same.
    #[serde(default)]
    pub concurrent_reads: bool,
    /// Where its wall clock and random numbers come from.
    #[serde(default)]
    pub determinism: Option<Determinism>,
    /// What the app remembers between requests.
    #[serde(default)]
    pub state: State,
}

impl Application {
    /// An app of that image with every default.
    pub fn new(image: impl Into<String>) -> Self {
        let given = json!({"image": image.into()});
        serde_json::from_value(given).expect("an image is all that an app needs")
    }

    /// Where its clock and random numbers come from.
    pub fn determinism(&self) -> Determinism {
        self.determinism.unwrap_or(match self.state.kind {
            StateType::Memory => Determinism::Provided,
            StateType::None | StateType::Durable => Determinism::Own,
        })
    }
}

fn default_port() -> u32 {
    8080
}

fn default_timeout() -> DurationText {
    DurationText::new("30s")
}

/// Where the app's wall clock and random numbers come from. If absent, they are `Provided` to an
/// app with its state in memory, and its `Own` otherwise. Fixed when the service is made.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum Determinism {
    /// The replicas give every app the same ones, by a library that is loaded into it. It gets one
    /// request after the other.
    Provided,
    /// The app's own: it must use the request headers `Byzantine-Time` and `Byzantine-Seed`, or
    /// neither time nor randomness.
    Own,
}

/// A variable of the app's environment.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct EnvironmentVariable {
    /// Its name.
    #[schemars(extend("format" = "variable"))]
    pub name: String,
    /// Its value.
    #[serde(default)]
    pub value: Option<String>,
    /// Where Kubernetes takes the value from instead.
    #[serde(default)]
    #[schemars(schema_with = "crate::text::kubernetes_object")]
    pub value_from: Option<Value>,
}

/// Files that Kubernetes mounts from a `ConfigMap` or a Secret.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct FileMount {
    /// The `ConfigMap`'s name.
    #[serde(default)]
    #[schemars(length(max = 253))]
    pub config_map: Option<String>,
    /// The Secret's name.
    #[serde(default)]
    #[schemars(length(max = 253))]
    pub secret: Option<String>,
    /// Where the files appear.
    #[schemars(extend("format" = "path"))]
    pub mount_path: String,
}

/// `spec.app.state`: what the app remembers, and how it is brought back after a restart.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
pub struct State {
    /// Where the state lives.
    #[serde(rename = "type")]
    pub kind: StateType,
    /// Serves `{"ordinal": N}`: the last request whose effect is stored.
    #[schemars(extend("format" = "path"))]
    pub applied_path: Option<String>,
    /// `GET` takes a snapshot, `PUT` restores one.
    #[schemars(extend("format" = "path"))]
    pub snapshot_path: Option<String>,
    /// Where the app's volume is mounted.
    #[schemars(extend("format" = "path"))]
    pub mount_path: Option<String>,
    /// What happens when a replayed write gives another response than the certified one. If absent,
    /// `Strict` for new services and `Report` for those of behavior version 1.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub replay: Option<Replay>,
}

/// What happens when a replayed write gives another response than the certified one. The default is
/// `Strict`, and `Report` for services of behavior version 1.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum Replay {
    /// The replica stays unready and names the request.
    Strict,
    /// The replica reports the difference and continues.
    Report,
}

/// Where an app's state lives.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum StateType {
    /// The app is stateless.
    None,
    /// In its memory: a restarted app is rebuilt by replay.
    #[default]
    Memory,
    /// On its disk, stored together with the request's ordinal.
    Durable,
}

impl StateType {
    /// The word in the manifest.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::None => "None",
            Self::Memory => "Memory",
            Self::Durable => "Durable",
        }
    }
}
