//! `spec.app.local`: how `byz run` starts the app without a container.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// `spec.app.local`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct LocalApp {
    /// Program and arguments that `byz run` starts in place of the image. `{port}`, `{replica}` and
    /// `{data}` are replaced by the app's port, the replica's number and a private directory.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub command: Vec<String>,
    /// Whether each replica's app sees its real port. By default, all of them see the same port.
    /// `byz run` remembers `true` until it is given `false`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub own_ports: Option<bool>,
    /// Whether each replica's app sees its real process ID. By default, all of them see the same
    /// ID, in a PID namespace. `byz run` remembers `true` until it is given `false`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub own_pids: Option<bool>,
    /// Whether the apps of all replicas write to the user's home directory. By default, each has a
    /// private view of it. `byz run` remembers `true` until it is given `false`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub shared_home: Option<bool>,
    /// Files and directories of this machine that the apps of all replicas may write to, absolute or
    /// relative to the project. Every replica repeats each write there, and so does each replay. From
    /// behavior version 9, the project's repository and all other files outside the project are
    /// read-only. `byz run` remembers the list until it is given another, or `--no-shared-paths`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schemars(schema_with = "crate::format::places")]
    pub shared_paths: Vec<String>,
}
