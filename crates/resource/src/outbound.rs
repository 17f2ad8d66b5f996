//! `spec.outbound`: the app's connections to other services.

use std::net::IpAddr;

use byzantine_proof::{Outcalls, OutcallsError, PublicKey};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::format::Format;
use crate::problem::Problem;
use crate::text::DurationText;

/// `spec.outbound`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct Outbound {
    /// Whether the app can connect to other services without the relay. Without it, or with `Block`,
    /// those connections fail, if determinism is `Provided`. With `Allow`, every replica makes each
    /// call. It belongs to the app's version, so a change is applied by a switch.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub direct: Option<OutboundDirect>,
    /// What happens to the app's direct connections while it starts, and in replays, trials and audits.
    /// With `Allow`, the default, the app repeats the calls that `direct` allows. `Block` makes the connections fail, and
    /// requires `Provided` determinism.
    pub replays: OutboundReplays,
    /// The ports of each replica's own database, on any host. Connections to them are neither
    /// reported nor blocked. Not needed for a database in the replica's pod.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16), inner(range(min = 1, max = 65535)))]
    pub database_ports: Vec<u16>,
    /// Paths at and below which a POST, PUT, PATCH or DELETE may make outcalls. Each such request is
    /// ordered alone, and all others wait for it. Requires `upstreams`. A change is applied by a
    /// reconfiguration.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schemars(schema_with = "crate::format::calling_paths")]
    pub paths: Vec<String>,
    /// A separately administered relay. Without it, the operator runs one. Required with `upstreams` and
    /// `spec.members`. `byz run` always starts its own.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub relay: Option<Relay>,
    /// The services that the app may call through the relay. Requires `paths`, and is not allowed with
    /// `Durable` state. Each one's position decides its port, so add new ones at the end.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16))]
    pub upstreams: Vec<Upstream>,
}

/// `spec.outbound.relay`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Relay {
    /// `host:port` at which the sidecars reach the relay.
    #[schemars(extend("format" = "relay"))]
    pub address: String,
    /// The relay's public key, as `byz keygen --relay` prints it. A change is applied by a
    /// reconfiguration.
    #[schemars(extend("format" = "relay-key"))]
    pub public_key: String,
}

/// An element of `spec.outbound.upstreams`: a service that the app may call through the relay.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Upstream {
    /// Its name in outcall records, the status and metrics.
    #[schemars(extend("format" = "name"))]
    pub name: String,
    /// The variable in which the app gets the URL to call. It is part of the app's environment, and
    /// changes like `app.env`.
    #[schemars(extend("format" = "variable"))]
    pub env: String,
    /// Where the relay sends the outcalls. A path in it is put before the app's. Only the relay uses it.
    #[schemars(extend("format" = "upstream"))]
    pub url: String,
    /// How long the relay waits for a response. All other requests wait too.
    #[serde(default = "default_timeout")]
    #[schemars(extend("format" = "duration from 100ms to 30s"))]
    pub timeout: DurationText,
    /// The secret that the relay adds to each outcall. Only the relay uses it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub credential: Option<Credential>,
}

/// The `credential` of an upstream.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Credential {
    /// The header that the relay sets or replaces, such as `Authorization`.
    #[schemars(extend("format" = "credential-header"))]
    pub header: String,
    /// The file with the header's whole value, such as `Bearer sk_live_1`, for `byz run` and `byz relay`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("format" = "file"))]
    pub file: Option<String>,
    /// The key of a Secret with that value, for the operator's relay. Only that relay's pod mounts it, and
    /// the app must not refer to it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub secret_key_ref: Option<SecretKey>,
}

/// One key of a Secret in the service's namespace.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct SecretKey {
    /// The name of the Secret.
    #[schemars(extend("format" = "object-name"))]
    pub name: String,
    /// The key.
    #[schemars(extend("format" = "object-key"))]
    pub key: String,
}

/// Whether the app can reach other services without the relay.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum OutboundDirect {
    /// Its connections fail.
    Block,
    /// It can.
    Allow,
}

/// Whether a replay can reach other services.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum OutboundReplays {
    /// It can.
    #[default]
    Allow,
    /// Its connections fail.
    Block,
}

impl Outbound {
    /// Whether `direct` is `Allow`.
    pub const fn allows_direct(&self) -> bool {
        matches!(self.direct, Some(OutboundDirect::Allow))
    }

    /// Gives `direct` the effect that it has in an earlier version of the app.
    pub const fn set_allows_direct(&mut self, allows: bool) {
        if allows {
            self.direct = Some(OutboundDirect::Allow);
        } else if self.allows_direct() {
            self.direct = None;
        }
    }

    /// What a configuration says for these paths and upstreams, with that relay. `None` without any.
    ///
    /// # Errors
    /// The first thing that is wrong with them.
    pub fn agreed(&self, relay: PublicKey) -> Result<Option<Outcalls>, OutcallsError> {
        if self.paths.is_empty() && self.upstreams.is_empty() {
            return Ok(None);
        }
        let names = self.upstreams.iter().map(|it| it.name.clone());
        Outcalls::new(relay, self.paths.clone(), names.collect()).map(Some)
    }

    /// Each upstream whose credential is in a Secret.
    pub fn secret_keys(&self) -> impl Iterator<Item = (&Upstream, &SecretKey)> {
        let all = self.upstreams.iter();
        all.filter_map(|it| Some((it, it.credential.as_ref()?.secret_key_ref.as_ref()?)))
    }

    /// The name and value of the app's variable for each upstream.
    pub fn variables(&self) -> Vec<(String, String)> {
        let all = self.upstreams.iter().zip(self.ports());
        all.map(|(it, port)| (it.env.clone(), port.url())).collect()
    }

    /// A warning for each upstream whose credential would cross a network unencrypted.
    pub fn exposed_credentials(&self) -> Vec<Problem> {
        let warning = |(i, upstream): (usize, &Upstream)| {
            let host = upstream.credential.as_ref().and(upstream.plain_host())?;
            let is_loopback = host.parse().is_ok_and(|it: IpAddr| it.is_loopback());
            let why = format!("the relay sends the credential to {host} without encryption");
            let path = format!("spec.outbound.upstreams[{i}].url");
            let next = "use https, unless the network between them is trusted";
            (!is_loopback && host != "localhost").then(|| Problem::new(path, "http", why, next))
        };
        let all = self.upstreams.iter().enumerate();
        all.filter_map(warning).collect()
    }

    /// Where a sidecar in a pod takes the outcalls to each upstream.
    pub fn ports(&self) -> impl Iterator<Item = byzantine_config::Upstream> {
        let numbers = byzantine_config::Upstream::FIRST_PORT..=u16::MAX;
        self.upstreams.iter().zip(numbers).map(|(it, port)| {
            // Validation has refused a text that is no duration.
            let timeout = it.timeout.duration().unwrap_or_default();
            byzantine_config::Upstream::new(it.name.clone(), port, timeout)
        })
    }

    /// Whether `HOST:PORT` has one of the `databasePorts`.
    pub fn is_own_database(&self, address: &str) -> bool {
        let port = address.rsplit(':').next().and_then(|it| it.parse().ok());
        port.is_some_and(|it| self.database_ports.contains(&it))
    }
}

impl Relay {
    /// Takes any texts; validation checks them.
    pub fn new(address: impl Into<String>, public_key: impl Into<String>) -> Self {
        Self {
            address: address.into(),
            public_key: public_key.into(),
        }
    }

    /// The key, if the text is one.
    pub fn key(&self) -> Option<PublicKey> {
        PublicKey::from_base64(&self.public_key).ok()
    }
}

impl Upstream {
    /// One with the default timeout and no credential. Takes any texts; validation checks them.
    pub fn new(name: impl Into<String>, env: impl Into<String>, url: impl Into<String>) -> Self {
        Self {
            name: name.into(),
            env: env.into(),
            url: url.into(),
            timeout: default_timeout(),
            credential: None,
        }
    }

    /// The host of a valid URL that begins with `http://`.
    fn plain_host(&self) -> Option<&str> {
        let is_valid = Format::named("upstream")?.fits(&self.url);
        let rest = self.url.strip_prefix("http://").filter(|_| is_valid)?;
        match rest.strip_prefix('[') {
            Some(address) => address.split(']').next(),
            None => rest.split([':', '/']).next(),
        }
    }
}

impl Credential {
    /// Takes any texts; validation checks them.
    pub fn new(header: impl Into<String>, file: impl Into<String>) -> Self {
        Self {
            header: header.into(),
            file: Some(file.into()),
            secret_key_ref: None,
        }
    }
}

impl From<&Outbound> for byzantine_config::Outbound {
    fn from(outbound: &Outbound) -> Self {
        let mut section = Self {
            allow_direct: outbound.allows_direct(),
            block_replays: outbound.replays == OutboundReplays::Block,
            ..Self::default()
        };
        section.database_ports.clone_from(&outbound.database_ports);
        section.upstreams = outbound.ports().collect();
        let relay = outbound.relay.as_ref();
        section.relay = relay.map(|it| it.address.clone());
        section
    }
}

fn default_timeout() -> DurationText {
    DurationText::new("3s")
}
