//! What `byz run` records about a service, and finding it again.

mod legacy;

use std::fs::{File, TryLockError};
use std::path::{Path, PathBuf};

use byzantine_cli_base::files;
use byzantine_cli_base::files::FileError;
use byzantine_cli_base::files::paths::{DEFAULT_PARENT, LOCK_FILE, SERVICE_FILE};
use byzantine_proof::Membership;
use byzantine_resource::{Connections, Determinism, Http};
pub(crate) use legacy::is_old_record;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::error::ServiceError;
use crate::error::CliError;

/// Ports between two replicas' gateways.
pub(crate) const PORT_STEP: u16 = 10;

/// What makes two runs runs of one service.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct Identity {
    pub(crate) name: String,
    pub(crate) namespace: String,
    pub(crate) domain: String,
    pub(crate) replicas: usize,
    pub(crate) fault_tolerance: usize,
    pub(crate) reply_quorum: usize,
    pub(crate) state: String,
    /// Where a `Directory` app restarts decides which random numbers it draws.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) restart_every: Option<u64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) restart_at_most: Option<u64>,
    #[serde(default, skip_serializing_if = "is_zero")]
    pub(crate) secret_generation: u64,
    /// The paths that readers serve, which a replay skips. Empty without readers.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) reader_paths: Vec<String>,
    /// An app can see where its connections begin, and draw random numbers for each.
    #[serde(default, skip_serializing_if = "Connections::is_default")]
    pub(crate) connections: Connections,
    /// A call that was refused must be refused in its replay too, and the other way around.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub(crate) allows_direct: bool,
    /// Apps with another clock would answer a replay differently.
    pub(crate) determinism: Determinism,
    /// `spec.http`, which decides what requests and answers are.
    pub(crate) http: String,
    pub(crate) command: Vec<String>,
}

pub(crate) fn is_zero<T: Default + PartialEq>(number: &T) -> bool {
    *number == T::default()
}

/// A setting that differs between two identities.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Difference {
    pub(crate) setting: String,
    pub(crate) earlier: String,
    pub(crate) now: String,
}

impl Difference {
    fn new(setting: &str, earlier: &Value, now: &Value) -> Self {
        Self {
            setting: setting.to_owned(),
            earlier: earlier.to_string(),
            now: now.to_string(),
        }
    }
}

/// n, f and k.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct Size {
    pub(crate) replicas: usize,
    pub(crate) faults: usize,
    pub(crate) reply_quorum: usize,
}

impl Size {
    pub(crate) fn of(membership: &Membership) -> Self {
        Self {
            replicas: membership.n(),
            faults: membership.f(),
            reply_quorum: membership.reply_quorum(),
        }
    }
}

impl Identity {
    pub(crate) fn size(&self) -> Size {
        Size {
            replicas: self.replicas,
            faults: self.fault_tolerance,
            reply_quorum: self.reply_quorum,
        }
    }

    pub(crate) fn resize(&mut self, size: Size) {
        (self.replicas, self.fault_tolerance) = (size.replicas, size.faults);
        self.reply_quorum = size.reply_quorum;
    }

    /// Takes from `other` all that belongs to the app's version.
    pub(crate) fn take_version(&mut self, other: &Self) {
        self.command.clone_from(&other.command);
        self.state.clone_from(&other.state);
        (self.restart_every, self.restart_at_most) = (other.restart_every, other.restart_at_most);
        self.secret_generation = other.secret_generation;
        self.connections = other.connections;
        self.allows_direct = other.allows_direct;
        self.reader_paths.clone_from(&other.reader_paths);
    }

    /// The first setting that the later identity `other` changes.
    pub(crate) fn first_difference(&self, other: &Self) -> Option<Difference> {
        // A replay must find every host that an earlier request was given, so hosts are only added.
        let (before, now) = (self.hosts(), other.hosts());
        if !now.starts_with(&before) {
            return Some(Difference::new(
                "http.hosts (--host)",
                &json!(before),
                &json!(now),
            ));
        }
        // Other fields depend on the state type, so it is named before them.
        if self.state != other.state {
            return Some(Difference::new(
                "state",
                &json!(self.state),
                &json!(other.state),
            ));
        }
        if self.reader_paths != other.reader_paths {
            return Some(Difference {
                setting: "the use of readers".to_owned(),
                earlier: self.readers(),
                now: other.readers(),
            });
        }
        if self.allows_direct != other.allows_direct {
            let mode = |it: &Self| json!(if it.allows_direct { "Allow" } else { "Block" });
            let setting = "outbound.direct (--outbound-direct)";
            return Some(Difference::new(setting, &mode(self), &mode(other)));
        }
        let (ours, theirs) = (self.parts(), other.parts());
        let mut all = ours.as_object().into_iter().flatten();
        let (name, ours) = all.find(|(name, value)| theirs[*name] != **value)?;
        Some(Difference::new(name, ours, &theirs[name]))
    }

    fn readers(&self) -> String {
        match self.reader_paths.as_slice() {
            [] => "off".to_owned(),
            paths => {
                let excluded = paths.iter().filter_map(|it| it.strip_prefix('!'));
                let served = paths.iter().filter(|it| !it.starts_with('!'));
                let served: Vec<_> = served.map(String::as_str).collect();
                let on = format!("on for the paths under {}", served.join(", "));
                match excluded.collect::<Vec<_>>().join(", ") {
                    none if none.is_empty() => on,
                    excluded => format!("{on} except {excluded}"),
                }
            }
        }
    }

    fn hosts(&self) -> Vec<String> {
        let http = serde_json::from_str::<Http>(&self.http);
        http.map_or_default(|http| http.hosts)
    }

    /// The fields, with those of `http` one by one, except for the hosts.
    fn parts(&self) -> Value {
        let mut parts = json!(self);
        // They are not serialized while they are unused.
        parts["restartAtMost"] = json!(self.restart_at_most);
        parts["secretGeneration"] = json!(self.secret_generation);
        parts["connections"] = json!(self.connections);
        if let Ok(http) = serde_json::from_str::<Http>(&self.http)
            && let Value::Object(fields) = json!(http)
        {
            parts["http"] = Value::Null;
            // It is not serialized while it is off.
            parts["http.clientSignatures"] = http.client_signatures.into();
            parts["http.publicLedger"] = json!(http.public_ledger);
            parts["http.cors.allowOrigins"] = json!(http.cors.allow_origins);
            let is_other = |name: &str| !matches!(name, "hosts" | "cors");
            for (name, value) in fields.into_iter().filter(|(name, _)| is_other(name)) {
                parts[format!("http.{name}")] = value;
            }
        }
        parts
    }
}

/// `DIR/service.json`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct ServiceRecord {
    pub(crate) identity: Identity,
    /// The first gateway's port of the last run.
    pub(crate) port: u16,
    /// When the service was made, in milliseconds since 1970.
    pub(crate) created: u64,
    /// The size in the options of `byz run`, if `byz reconfigure` has since given the service another.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) requested_size: Option<Size>,
}

impl ServiceRecord {
    pub(crate) fn read(directory: &Path) -> Result<Self, CliError> {
        let path = directory.join(SERVICE_FILE);
        let text = files::read_text(&path)?;
        if is_old_record(&text) {
            let directory = directory.to_owned();
            return Err(ServiceError::NotMigrated { directory }.into());
        }
        let damaged = |error: serde_json::Error| FileError::DamagedData {
            path: path.clone(),
            why: error.to_string(),
        };
        Ok(serde_json::from_str(&text).map_err(damaged)?)
    }

    pub(crate) fn write(&self, directory: &Path) -> Result<(), CliError> {
        Ok(files::write_record(&directory.join(SERVICE_FILE), self)?)
    }

    /// Records the service's size, and the one that the options ask for.
    pub(crate) fn resize(&mut self, size: Size, requested: Size) {
        self.identity.resize(size);
        self.requested_size = (requested != size).then_some(requested);
    }

    /// The gateways' addresses.
    pub(crate) fn gateways(&self) -> Vec<String> {
        self.addresses(0)
    }

    /// The administration ports' addresses.
    pub(crate) fn admins(&self) -> Vec<String> {
        self.addresses(2)
    }

    fn addresses(&self, offset: u16) -> Vec<String> {
        let port = |replica| gateway_port(self.port, replica) + offset;
        (0..self.identity.replicas)
            .map(|i| format!("http://127.0.0.1:{}", port(i)))
            .collect()
    }
}

/// Where a sidecar on this machine has its admin port.
#[cfg(target_os = "linux")]
pub(crate) fn admin_of(config: &byzantine_config::Config) -> String {
    let mut address = config.listen.admin;
    if address.ip().is_unspecified() {
        address.set_ip(std::net::Ipv4Addr::LOCALHOST.into());
    }
    format!("http://{address}")
}

/// The gateway's port of a replica of a run that starts at `first`.
pub(crate) fn gateway_port(first: u16, replica: usize) -> u16 {
    // `byz run` checks that n replicas fit below 65536.
    let step = u16::try_from(replica)
        .unwrap_or(u16::MAX)
        .saturating_mul(PORT_STEP);
    first.saturating_add(step)
}

/// Takes a data directory for this process, as long as the returned file is open.
pub(crate) fn lock(path: &Path) -> Result<File, CliError> {
    let file = path.join(LOCK_FILE);
    let failed = &files::write_error(&file);
    let lock = File::create(&file).map_err(failed)?;
    match lock.try_lock() {
        Ok(()) => Ok(lock),
        Err(TryLockError::WouldBlock) => Err(ServiceError::DataInUse {
            directory: path.to_owned(),
        }
        .into()),
        Err(TryLockError::Error(source)) => Err(failed(source).into()),
    }
}

/// The data directory that was named, or the only one in its default place.
///
/// # Errors
/// [`ServiceError::NoData`] or [`ServiceError::SeveralServices`].
pub(crate) fn find(named: Option<&Path>) -> Result<PathBuf, CliError> {
    let absent = |directory: &Path, next| {
        ServiceError::NoData {
            directory: directory.to_owned(),
            next,
        }
        .into()
    };
    if let Some(directory) = named {
        return if is_data(directory) {
            Ok(directory.to_owned())
        } else if directory.is_file() {
            Err(absent(
                directory,
                "--data takes the data directory of `byz run`, and this is a file; to check a \
                 backup, use `byz verify-backup`",
            ))
        } else {
            Err(absent(
                directory,
                "pass the data directory of `byz run` to --data",
            ))
        };
    }
    let mut found = all();
    match found.len() {
        0 => Err(absent(
            Path::new(DEFAULT_PARENT),
            "start a service with `byz run`, or use --data DIR",
        )),
        1 => Ok(found.remove(0)),
        _ => Err(ServiceError::SeveralServices { directories: found }.into()),
    }
}

/// The data directories that `byz run` has created in the working directory by default.
pub(crate) fn all() -> Vec<PathBuf> {
    let entries = std::fs::read_dir(DEFAULT_PARENT).into_iter().flatten();
    let paths = entries.flatten().map(|entry| entry.path());
    let mut found: Vec<PathBuf> = paths.filter(|path| is_data(path)).collect();
    found.sort();
    found
}

fn is_data(path: &Path) -> bool {
    path.join(SERVICE_FILE).exists()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// As release c1146d4 wrote it.
    const RELEASED: &str = r#"{"name": "sleep", "namespace": "default", "domain": "cluster.local", "replicas": 4,
        "faultTolerance": 1, "replyQuorum": 3, "state": "Memory", "determinism": "Provided",
        "http": "{\"maxBodyBytes\":1048576,\"keyRetention\":\"1h\",\"unorderedPaths\":[],\"dropRequestHeaders\":[],\"dropResponseHeaders\":[],\"cors\":{\"allowOrigins\":[]}}",
        "command": ["sleep", "9"]}"#;

    fn with_http(change: impl FnOnce(&mut Http)) -> Identity {
        let mut http = Http {
            max_body_bytes: 1 << 20,
            ..Http::default()
        };
        change(&mut http);
        Identity {
            http: serde_json::to_string(&http).unwrap(),
            ..serde_json::from_str(RELEASED).unwrap()
        }
    }

    #[test]
    fn a_released_identity_matches_the_defaults_with_any_hosts() {
        let released: Identity = serde_json::from_str(RELEASED).unwrap();
        let ours = with_http(|http| http.hosts.push("shop.example".to_owned()));
        assert_eq!(released.first_difference(&ours), None);
        let name = ours.first_difference(&released).unwrap().setting;
        assert!(name.contains("--host"), "a host cannot be removed");
    }
}
