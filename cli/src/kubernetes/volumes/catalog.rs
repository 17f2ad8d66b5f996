//! The directory of a cold backup. Its catalog, `backup.json`, is written last and lists the
//! checksums of the other files.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Read as _, Write as _};
use std::path::{Path, PathBuf};

use byzantine_cli_base::files::{self, write_error};
use byzantine_cli_base::output;
use byzantine_resource::names;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use sha2::{Digest as _, Sha256};

use crate::error::CliError;
use crate::kubernetes::kubectl::failure;

pub(crate) const FORMAT: &str = "byzantine-backup/1";

const CATALOG: &str = "backup.json";

/// The file with the `ByzantineService`. It has no checksum, so that a user can edit storage
/// classes and images.
pub(crate) const RESOURCE_FILE: &str = "resource.json";
pub(crate) const SECRET_FILE: &str = "secret.json";
pub(crate) const LATER_SECRET_PREFIX: &str = "secret-";
pub(crate) const POLICY_FILE: &str = "policy";

/// The largest JSON file of a backup.
const MAX_JSON_BYTES: u64 = 16 << 20;

/// The contents of `backup.json`.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Catalog {
    pub(crate) format: String,
    pub(crate) name: String,
    pub(crate) namespace: String,
    /// When the volumes were copied.
    pub(crate) time: String,
    /// Whether the service was started again afterwards.
    pub(crate) continued: bool,
    /// The stop annotation of a service that stayed stopped after the backup. Its value is unique
    /// to that stop.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) stop_mark: Option<String>,
    /// The digest of the first membership, which identifies the service.
    pub(crate) genesis: String,
    /// The text of the configuration, if the sidecars report one.
    pub(crate) configuration: Option<String>,
    /// `ConfigMap`s of the service that the operator cannot create again.
    pub(crate) config_maps: Vec<Value>,
    pub(crate) replicas: Vec<Replica>,
    pub(crate) files: BTreeMap<String, Checksum>,
}

impl Catalog {
    /// The files of the Secrets that rotations have created, each with the name of its Secret.
    pub(crate) fn later_secrets(&self) -> impl Iterator<Item = (&str, String)> {
        self.files.keys().filter_map(|file| {
            let end = file.strip_prefix(LATER_SECRET_PREFIX)?;
            let end = end.strip_suffix(".json")?;
            let name = names::later_secret(&self.name, end);
            (!end.contains(['/', '\\'])).then_some((file.as_str(), name))
        })
    }
}

/// A replica's volumes, and what a pod needs to mount them as the replica does.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Replica {
    pub(crate) ordinal: u64,
    pub(crate) labels: Value,
    /// The fields of the pod's spec that decide its node and its user.
    pub(crate) pod: Value,
    pub(crate) image: String,
    pub(crate) resources: Value,
    pub(crate) volumes: Vec<Volume>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Volume {
    pub(crate) role: Role,
    pub(crate) claim: Value,
    /// The security context of the container that owns the files.
    pub(crate) security_context: Value,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) enum Role {
    Ledger,
    App,
}

impl Role {
    /// The name of the volume in a replica's pod, and in `spec.storage`.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Ledger => "ledger",
            Self::App => "app",
        }
    }

    pub(crate) fn file(self, ordinal: u64) -> String {
        format!("replica-{ordinal}-{}.tar", self.name())
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Checksum {
    pub(crate) bytes: u64,
    pub(crate) sha256: String,
}

/// The directory of a cold backup.
#[derive(Debug, Clone)]
pub(crate) struct Folder(PathBuf);

impl Folder {
    /// Creates the directory so that only its owner can read it. On Windows it inherits its
    /// parent's permissions.
    pub(crate) fn create(path: &Path) -> Result<Self, CliError> {
        let builder = &mut fs::DirBuilder::new();
        #[cfg(unix)]
        std::os::unix::fs::DirBuilderExt::mode(builder, 0o700);
        match builder.create(path) {
            Ok(()) => {
                byzantine_cli_base::files::ignore_in_git(path)?;
                Ok(Self(path.to_owned()))
            }
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => Err(failure(
                format_args!("{} exists already", path.display()),
                "name a new directory; a backup is never overwritten",
            )),
            Err(source) => Err(unwritable(path, source)),
        }
    }

    /// Opens a backup, and checks that all its files are intact.
    pub(crate) fn open(path: &Path) -> Result<(Self, Catalog), CliError> {
        let folder = Self(path.to_owned());
        let catalog: Value = folder.json(CATALOG)?;
        if catalog["format"] != FORMAT {
            return Err(folder.unusable(CATALOG, format_args!("its format is not {FORMAT}")));
        }
        let catalog: Catalog =
            serde_json::from_value(catalog).map_err(|it| folder.unusable(CATALOG, it))?;
        let volumes = catalog.replicas.iter().flat_map(|replica| {
            let volumes = replica.volumes.iter();
            volumes.map(|volume| volume.role.file(replica.ordinal))
        });
        let later = catalog.later_secrets().map(|(file, _)| file.to_owned());
        for name in volumes.chain([SECRET_FILE.to_owned()]).chain(later) {
            output::note(format_args!("checking {name}"));
            let found = folder.checksum(&name);
            let found = found.map_err(|it| folder.unusable(&name, it))?;
            let why = match catalog.files.get(&name) {
                Some(listed) if *listed == found => continue,
                Some(listed) if found.bytes < listed.bytes => {
                    format!(
                        "it is truncated to {} of {} bytes",
                        found.bytes, listed.bytes
                    )
                }
                _ => "it is corrupt, or belongs to another backup".to_owned(),
            };
            return Err(folder.unusable(&name, why));
        }
        Ok((folder, catalog))
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.0.join(name)
    }

    pub(crate) fn json<T: DeserializeOwned>(&self, name: &str) -> Result<T, CliError> {
        let file = File::open(self.path(name)).map_err(|it| self.unusable(name, it))?;
        let reader = io::BufReader::new(file.take(MAX_JSON_BYTES));
        serde_json::from_reader(reader).map_err(|it| self.unusable(name, it))
    }

    pub(crate) fn new_file(&self, name: &str) -> Result<File, CliError> {
        let path = self.path(name);
        byzantine_files::create_with_mode(&path, files::PRIVATE)
            .map_err(|source| unwritable(&path, source))
    }

    pub(crate) fn write(&self, name: &str, text: &str) -> Result<Checksum, CliError> {
        let mut file = self.new_file(name)?;
        let written = file.write_all(text.as_bytes());
        written
            .and_then(|()| file.sync_all())
            .and_then(|()| self.checksum(name))
            .map_err(|source| unwritable(&self.path(name), source))
    }

    /// Writes the catalog, which marks the backup as complete.
    pub(crate) fn complete(&self, catalog: &Catalog) -> Result<(), CliError> {
        self.write(CATALOG, &format!("{:#}\n", serde_json::json!(catalog)))?;
        let synced = byzantine_files::sync_directory(&self.0);
        synced.map_err(|source| unwritable(&self.0, source))
    }

    /// Removes an incomplete backup, which may hold keys.
    pub(crate) fn discard(self) {
        if let Err(error) = fs::remove_dir_all(&self.0) {
            output::warn(format_args!("cannot remove {}: {error}", self.0.display()));
        }
    }

    fn checksum(&self, name: &str) -> io::Result<Checksum> {
        let (mut file, mut buffer) = (File::open(self.path(name))?, vec![0; 1 << 16]);
        let (mut hasher, mut bytes) = (Sha256::new(), 0);
        while let count @ 1.. = file.read(&mut buffer)? {
            hasher.update(&buffer[..count]);
            bytes += count as u64;
        }
        let sha256 = hex::encode(hasher.finalize());
        Ok(Checksum { bytes, sha256 })
    }

    pub(crate) fn unusable(&self, name: &str, why: impl std::fmt::Display) -> CliError {
        failure(
            format_args!("cannot use {}: {why}", self.path(name).display()),
            "name a complete directory that `byz backup` wrote; nothing was changed",
        )
    }
}

pub(crate) fn unwritable(path: &Path, source: io::Error) -> CliError {
    write_error(path)(source).into()
}
