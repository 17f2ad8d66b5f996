//! Volumes.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::text::{DurationText, Quantity};

const ACCESS_MODES: [&str; 3] = ["ReadWriteOnce", "ReadWriteOncePod", "ReadWriteMany"];

/// `spec.storage`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
pub struct Storage {
    /// Each sidecar's volume, which holds its keys, journal and ledger.
    pub ledger: LedgerStorage,
    /// Each app's volume. Used only with `Directory` and `Durable` state.
    pub app: Volume,
    /// Whether volumes are retained or deleted when the resource is deleted.
    pub retention: Retention,
}

/// `spec.storage.ledger`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
pub struct LedgerStorage {
    /// Volume size. Can be increased if the storage class allows it, but not decreased.
    pub size: Quantity,
    /// Storage class of the volume. Defaults to the cluster's default class.
    #[schemars(length(max = 253))]
    pub storage_class_name: Option<String>,
    /// Access mode of the volume.
    #[schemars(extend("enum" = ACCESS_MODES))]
    pub access_mode: String,
    /// Minimum time for which request and response bodies are stored. They are stored for at least
    /// `http.keyRetention`, and for as long as a replay may need them.
    #[schemars(extend("format" = "duration from 0s"))]
    pub keep_bodies: DurationText,
    /// Whether old entries are deleted. `Keep`, the default, stores every entry, so the volume
    /// eventually fills up. `Bounded` deletes those that no replay and no retry can need, and is not
    /// allowed with `http.publicLedger`.
    #[serde(skip_serializing_if = "crate::is_default")]
    pub history: History,
    /// Where entries are written before they are deleted. Requires `Bounded` history.
    #[serde(skip_serializing_if = "crate::is_default")]
    pub archive: Option<Archive>,
}

impl Default for LedgerStorage {
    fn default() -> Self {
        let Volume {
            storage_class_name,
            access_mode,
            ..
        } = Volume::default();
        Self {
            // A year of 10,000 requests a day, of 2 kB each, where all bodies are kept.
            size: Quantity::new("32Gi"),
            storage_class_name,
            access_mode,
            keep_bodies: DurationText::new("24h"),
            history: History::Keep,
            archive: None,
        }
    }
}

/// Whether a ledger deletes old entries.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum History {
    /// Every entry stays.
    #[default]
    Keep,
    /// Entries are deleted once no replay and no retry can need them.
    Bounded,
}

/// `spec.storage.ledger.archive`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Archive {
    /// An existing claim that all replicas can mount, usually with `ReadWriteMany`. Replica I writes
    /// to its subdirectory `NAME-I`. `byz run` uses `--archive`, or `archive` in its data directory.
    #[schemars(extend("format" = "claim"))]
    pub claim_name: String,
}

/// `spec.storage.app`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
pub struct Volume {
    /// Volume size. Can be increased if the storage class allows it, but not decreased.
    pub size: Quantity,
    /// Storage class of the volume. Defaults to the cluster's default class.
    #[schemars(length(max = 253))]
    pub storage_class_name: Option<String>,
    /// Access mode of the volume.
    #[schemars(extend("enum" = ACCESS_MODES))]
    pub access_mode: String,
}

impl Default for Volume {
    fn default() -> Self {
        Self {
            size: Quantity::new("1Gi"),
            storage_class_name: None,
            access_mode: "ReadWriteOnce".to_owned(),
        }
    }
}

/// What becomes of volumes.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum Retention {
    /// They stay.
    #[default]
    Retain,
    /// They go with the resource.
    Delete,
}
