//! The app's connections to other services.

use serde::{Deserialize, Serialize};

use crate::app::ReplayCheck;
use crate::config::Config;
use crate::error::{ConfigError, refused};

/// The section `outbound`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
#[non_exhaustive]
pub struct Outbound {
    /// Whether they fail while the app starts, and in replays.
    pub block_replays: bool,
    /// The ports of the replica's own database, on any host.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub database_ports: Vec<u16>,
}

impl Outbound {
    /// The most entries of `database_ports`.
    pub const MAX_DATABASE_PORTS: usize = 16;

    pub(crate) fn is_default(&self) -> bool {
        *self == Self::default()
    }
}

impl Config {
    /// `replay`, which is `Strict` if replays are blocked: they could otherwise drop acknowledged
    /// writes on all replicas, and go on.
    pub fn replay_check(&self) -> Option<ReplayCheck> {
        let strict = self.outbound.block_replays.then_some(ReplayCheck::Strict);
        self.replay.or(strict)
    }

    pub(crate) fn check_outbound(&self) -> Result<(), ConfigError> {
        let blocks = self.outbound.block_replays;
        if blocks && self.replay == Some(ReplayCheck::Report) {
            let rule = "a blocked replay could lose acknowledged writes; remove `replay: Report`";
            return Err(refused("outbound.blockReplays", &true, rule));
        }
        if blocks && self.app.determinism.is_none() {
            let rule = "only the preloaded library can block connections; set app.determinism";
            return Err(refused("outbound.blockReplays", &true, rule));
        }
        let ports = &self.outbound.database_ports;
        if ports.len() > Outbound::MAX_DATABASE_PORTS || ports.contains(&0) {
            let (given, rule) = (format!("{ports:?}"), "list up to 16 ports from 1 to 65535");
            return Err(refused("outbound.databasePorts", &given, rule));
        }
        Ok(())
    }
}
