//! The options for an app's connections to other services.

use byzantine_resource::{Outbound, OutboundDirect, OutboundReplays};
use clap::{Args, ValueEnum};
use serde::Serialize;

/// The options for `spec.outbound`.
#[derive(Debug, Clone, Args, Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct OutboundOptions {
    /// Whether the app can connect to other services without the relay. A change needs a switch
    /// [default: as the service last ran, or else block]
    #[arg(long, value_enum, value_name = "MODE")]
    pub(crate) outbound_direct: Option<DirectOption>,
    /// Whether allowed connections also work while the app starts and while calls are replayed
    /// [default: as the service last ran, or else allow; block in `byz doctor`]
    #[arg(long, value_enum, value_name = "MODE")]
    pub outbound_replays: Option<ReplaysOption>,
    /// The port of a replica's own database, from 1 to 65535, which is neither reported nor blocked;
    /// may be repeated
    #[arg(long = "database-port", value_name = "PORT", value_parser = clap::value_parser!(u16).range(1..))]
    #[serde(rename = "database-port")]
    pub(crate) database_ports: Vec<u16>,
}

/// `--outbound-direct`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum, Serialize)]
pub(crate) enum DirectOption {
    /// Direct connections to other services fail
    Block,
    /// Every replica makes each call
    Allow,
}

/// `--outbound-replays`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum, Serialize)]
pub enum ReplaysOption {
    /// A replay repeats the app's calls to other services
    Allow,
    /// Those connections fail
    Block,
}

impl OutboundOptions {
    /// Whether the user gave at least one of these options.
    pub const fn is_given(&self) -> bool {
        self.outbound_direct.is_some()
            || self.outbound_replays.is_some()
            || !self.database_ports.is_empty()
    }

    /// Replaces the settings for which an option was given.
    pub fn apply(&self, outbound: &mut Outbound) {
        outbound.direct = match self.outbound_direct {
            Some(DirectOption::Block) => Some(OutboundDirect::Block),
            Some(DirectOption::Allow) => Some(OutboundDirect::Allow),
            None => outbound.direct,
        };
        outbound.replays = match self.outbound_replays {
            Some(ReplaysOption::Allow) => OutboundReplays::Allow,
            Some(ReplaysOption::Block) => OutboundReplays::Block,
            None => outbound.replays,
        };
        if !self.database_ports.is_empty() {
            outbound.database_ports.clone_from(&self.database_ports);
        }
    }
}
