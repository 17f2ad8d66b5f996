//! The app's connections to other services.

use serde::{Deserialize, Serialize};

use crate::app::{App, ReplayCheck};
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

    pub(crate) fn check(&self, app: &App, replay: Option<ReplayCheck>) -> Result<(), ConfigError> {
        if self.block_replays && replay == Some(ReplayCheck::Report) {
            let rule = "a blocked replay could lose acknowledged writes; remove `replay: Report`";
            return Err(refused("outbound.blockReplays", &true, rule));
        }
        if self.block_replays && app.determinism.is_none() {
            let rule = "only the preloaded library can block connections; set app.determinism";
            return Err(refused("outbound.blockReplays", &true, rule));
        }
        let ports = &self.database_ports;
        if ports.len() > Self::MAX_DATABASE_PORTS || ports.contains(&0) {
            let (given, rule) = (format!("{ports:?}"), "list up to 16 ports from 1 to 65535");
            return Err(refused("outbound.databasePorts", &given, rule));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Config;

    const LEAST: &str = "
replica: 1
membership: m
keys: k
data: d
listen: {http: '127.0.0.1:0', peer: '127.0.0.1:0', admin: '127.0.0.1:0'}
peers: []
app: {address: '127.0.0.1:8080', secret: s, determinism: {library: l, page: p, start: 1}}
outbound: {blockReplays: true}
";

    #[test]
    fn blocked_replays_are_strict_and_need_the_library() {
        let blocking: Config = serde_yaml::from_str(LEAST).unwrap();
        blocking.check().unwrap();
        assert_eq!(blocking.replay_check(), Some(ReplayCheck::Strict));
        let refusal = |change: fn(&mut Config)| {
            let mut config = blocking.clone();
            change(&mut config);
            config.check().unwrap_err().to_string()
        };
        assert!(refusal(|it| it.replay = Some(ReplayCheck::Report)).contains("could lose"));
        assert!(refusal(|it| it.app.determinism = None).contains("set app.determinism"));
        assert!(refusal(|it| it.outbound.database_ports = vec![0]).contains("from 1 to"));
    }
}
