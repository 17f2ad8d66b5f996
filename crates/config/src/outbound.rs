//! The app's connections to other services.

use std::collections::BTreeSet;
use std::net::Ipv4Addr;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::app::{App, ReplayCheck, StateKind};
use crate::error::{ConfigError, refused};

/// The section `outbound`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct Outbound {
    /// Whether the app can make them without the relay. It belongs to the app's version.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub allow_direct: bool,
    /// Whether they fail while the app starts, and in replays.
    pub block_replays: bool,
    /// The ports of the replica's own database, on any host.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub database_ports: Vec<u16>,
    /// `HOST:PORT` of the relay. Without one, every outcall gets a 504.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub relay: Option<String>,
    /// The services that the app may call through the relay.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub upstreams: Vec<Upstream>,
}

/// Where the sidecar takes the app's outcalls to one service.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Upstream {
    /// Its name in the configuration, and in the relay's manifest.
    pub name: String,
    /// The port on 127.0.0.1 at which the sidecar listens.
    pub port: u16,
    /// The port in the app's URL, if that is another. The preloaded library or the launcher redirects
    /// connections from it, so that replicas on one host have the same URL.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub seen_port: Option<u16>,
    /// How long the relay waits for its response.
    #[serde(with = "crate::duration_text")]
    pub timeout: Duration,
}

impl Upstream {
    /// The port in the URL of a service's first upstream. The others follow it.
    pub const FIRST_PORT: u16 = 14_100;

    /// The most upstreams of one service.
    pub const MAX: usize = 16;

    /// An upstream whose port the app sees as it is.
    pub const fn new(name: String, port: u16, timeout: Duration) -> Self {
        Self {
            name,
            port,
            seen_port: None,
            timeout,
        }
    }

    /// The value of the app's variable. The preloaded library changes it to [`Self::url_at`] its host.
    pub fn url(&self) -> String {
        self.url_at(Ipv4Addr::LOCALHOST)
    }

    /// Its URL with one of [`Self::hosts`].
    pub fn url_at(&self, host: Ipv4Addr) -> String {
        format!("http://{host}:{}", self.seen_port.unwrap_or(self.port))
    }

    /// The address of each upstream, by position. Clients keep cookies by host, whatever the port. All
    /// are equally long, so that the library can change a variable in place.
    pub fn hosts() -> impl Iterator<Item = Ipv4Addr> {
        (0..2).flat_map(|high| (1..=8).map(move |low| Ipv4Addr::new(127, 0, high, low)))
    }

    /// The variables that keep the outcalls to so many upstreams from a proxy, for an app without the
    /// library. `given` has the app's own, and a client may read either of the two.
    pub fn proxy_exemptions(
        count: usize,
        given: impl Fn(&str) -> Option<String>,
    ) -> Vec<(String, String)> {
        let names = [("no_proxy", "NO_PROXY"), ("NO_PROXY", "no_proxy")];
        let given = |name| given(name).filter(|it| !it.is_empty());
        let extended = |(name, other): (&'static str, _)| {
            let mut list = Vec::from_iter(given(name).or_else(|| given(other)));
            if list != ["*"] {
                list.extend(Self::hosts().take(count).map(|it| it.to_string()));
            }
            (name.to_owned(), list.join(","))
        };
        names
            .into_iter()
            .filter(|_| count > 0)
            .map(extended)
            .collect()
    }
}

impl Outbound {
    /// The most entries of `database_ports`.
    pub(crate) const MAX_DATABASE_PORTS: usize = 16;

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
        self.check_upstreams(app)
    }

    fn check_upstreams(&self, app: &App) -> Result<(), ConfigError> {
        let (mut names, mut ports) = (BTreeSet::new(), BTreeSet::from([0]));
        for upstream in &self.upstreams {
            let rule = if app.state.kind == StateKind::Durable {
                "a Durable app cannot make outcalls; use another state type"
            } else if !names.insert(&upstream.name) || !ports.insert(upstream.port) {
                "each upstream needs a name and a port of its own"
            } else if names.len() > Upstream::MAX {
                "list at most 16 upstreams"
            } else if upstream.seen_port.is_some() && app.determinism.is_none() {
                "only the preloaded library can redirect a port; remove seenPort"
            } else {
                continue;
            };
            return Err(refused("outbound.upstreams", &upstream.name, rule));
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
