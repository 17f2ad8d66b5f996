//! `--connections` of an audit. A ledger states only how its newest version was called.

use std::str::FromStr;

use byzantine_host::app::options::ConnectionsOption;
use byzantine_proof::is_version_label;
use byzantine_resource::Connections;
use clap::ValueEnum as _;

/// How the version with this label was called.
#[derive(Debug, Clone)]
pub(super) struct VersionConnections {
    pub(super) label: String,
    pub(super) connections: Connections,
}

impl FromStr for VersionConnections {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let parts = text.split_once('=').filter(|it| is_version_label(it.0));
        let parsed = parts.and_then(|(label, mode)| {
            Some(Self {
                label: label.to_owned(),
                connections: ConnectionsOption::from_str(mode, false).ok()?.into(),
            })
        });
        parsed.ok_or("write LABEL=per-call or LABEL=reuse; the newest version needs no option")
    }
}
