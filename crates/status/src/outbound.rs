//! The services to which a replica's app has connected.

use serde::{Deserialize, Serialize};

/// The app's connections to destinations that are not the replica's own, since its pod or
/// `byz run` started.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct OutboundStatus {
    /// Whether they always fail.
    pub refuses_direct: bool,
    /// Whether they fail while the app starts, and in replays.
    pub blocks_replays: bool,
    /// Sorted by address.
    pub destinations: Vec<OutboundDestination>,
    /// The attempts to reach destinations for which the list had no room.
    pub unlisted: u64,
}

/// One destination.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct OutboundDestination {
    /// `HOST:PORT`, or `unix:PATH`.
    pub address: String,
    /// Whether its port or path, or a variable of the app, shows it to be a database server.
    pub is_database: bool,
    /// The attempts to connect that were let through.
    pub allowed: u64,
    /// The attempts to connect that were made to fail.
    pub blocked: u64,
}
