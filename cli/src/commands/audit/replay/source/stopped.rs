//! The ledger of a stopped replica, with the files beside it.

use std::fs::File;
use std::io::{Cursor, Read};
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};

use byzantine_base::error::SidecarError;
use byzantine_cli_base::files::paths::ReplicaDirectory;
use byzantine_cli_base::output;
use byzantine_config::{Config, Outbound, Seal};
use byzantine_consensus::{Blob, Entries, Sequence};
use byzantine_determinism::Secret;
use byzantine_proof::{Chain, HttpSettings, MAX_MEMBERS, Membership, ReplicaId};
use byzantine_store::blobs::PackedBodies;
use byzantine_store::configurations::Configurations;
use byzantine_store::ledger::{Ledger, LedgerError};
use byzantine_store::ledger_archive::LedgerArchive;
use byzantine_store::replay_settings::{LedgerDescription, ReplaySettings};
use byzantine_store::version_settings::secret_fingerprint;

use super::super::outcome::{Cause, Stop, invalid};
use super::unavailable;
use crate::service::membership;

const LEDGER_FILE: &str = "ledger.redb";

/// The longest of the small files that settings and proofs are read from.
const MAX_FILE_BYTES: u64 = 1 << 20;

pub(in super::super) struct Stopped {
    ledger: Ledger,
    archive: LedgerArchive,
    packed: OnceLock<PackedBodies>,
    config: Config,
    membership: Arc<Membership>,
    /// The data directory of `byz run`, if it is in one.
    service: Option<PathBuf>,
}

impl Stopped {
    /// Of the replicas in a data directory of `byz run`, the one that has most to replay.
    pub(super) fn of_service(directory: &Path, trusted: Option<Membership>) -> Result<Self, Stop> {
        check_files(directory)?;
        let first =
            trusted.map_or_else(|| membership::read_copy(&directory.join("membership")), Ok)?;
        let (first, mut best, mut failure) = (Arc::new(first), None::<Self>, None);
        let rank = |it: &Self| (it.ledger.first_bodies().0 <= 1, it.ledger.sequence());
        for replica in (0..MAX_MEMBERS).map(|it| ReplicaDirectory::of(directory, it)) {
            if !replica.ledger().join(LEDGER_FILE).exists() {
                continue;
            }
            match Self::of_replica(directory, &replica, &first) {
                Ok(one) if best.as_ref().is_none_or(|it| rank(it) < rank(&one)) => best = Some(one),
                Ok(_) => {}
                Err(stop) => failure = failure.or(Some(stop)),
            }
        }
        let shown = directory.display();
        match (best, failure) {
            (Some(best), Some(Stop::Undecided { why, .. })) => {
                output::warn(format_args!("another replica's ledger is used: {why}"));
                Ok(best)
            }
            (Some(best), _) => Ok(best),
            (None, Some(failure)) => Err(failure),
            (None, None) => Err(unavailable(format!("{shown} holds no ledger"))),
        }
    }

    /// The replica with the configuration in `file`.
    pub(super) fn of_sidecar(file: &Path, trusted: Option<Membership>) -> Result<Self, Stop> {
        let config = load(file)?;
        let first = trusted.map_or_else(|| membership::read_copy(&config.membership), Ok)?;
        Self::open(config, Arc::new(first), None)
    }

    /// The directory may have been copied, so the paths in its configuration do not count.
    fn of_replica(
        service: &Path,
        replica: &ReplicaDirectory,
        first: &Arc<Membership>,
    ) -> Result<Self, Stop> {
        check_files(&replica.0)?;
        let mut config = load(&replica.configuration())?;
        (config.keys, config.data) = (replica.keys(), replica.ledger());
        config.app.secret = service.join("secret");
        Self::open(config, Arc::clone(first), Some(service.to_owned()))
    }

    fn open(
        config: Config,
        first: Arc<Membership>,
        service: Option<PathBuf>,
    ) -> Result<Self, Stop> {
        let (file, keys) = (config.data.join(LEDGER_FILE), &config.keys);
        for directory in [keys, &keys.join("configurations"), &config.data] {
            check_files(directory)?;
        }
        // Opening would create it, also at the end of a link.
        if !std::fs::symlink_metadata(&file).is_ok_and(|it| it.is_file() && it.len() > 0) {
            return Err(unavailable(format!("{} is no ledger", file.display())));
        }
        byzantine_store::directory::check(&config.data).map_err(|it| unusable(&it))?;
        let ledger = Ledger::open(&file, Arc::clone(&first), ReplicaId(config.replica));
        let ledger = ledger.map_err(|error| match error {
            LedgerError::InUse { .. } => {
                let why = format!("{} is in use", file.display());
                let next = "stop the service, or give the URL of a gateway with a public ledger";
                Stop::undecided(Cause::Unavailable, why, next)
            }
            error => unusable(&error.into()),
        })?;
        Ok(Self {
            packed: OnceLock::new(),
            membership: first,
            ledger,
            archive: LedgerArchive::default(),
            config,
            service,
        })
    }

    /// Continues the ledger downwards with the `given` archives, or else with the configured ones.
    pub(super) fn open_archive(&mut self, given: &[PathBuf]) -> Result<(), Stop> {
        let roots = match given {
            [] => &self.configured_archives(),
            given => given,
        };
        let next = "give --archive the directory that the replicas write their archives to";
        let refuse = |why: String| Stop::undecided(Cause::Unavailable, why, next);
        let archive = LedgerArchive::open(roots, &self.membership);
        self.archive = archive.map_err(|error| refuse(error.to_string()))?;
        match given.first() {
            Some(root) if self.archive.is_empty() && self.ledger.first_bodies().0 > 1 => {
                Err(refuse(format!(
                    "{} holds no archive of this service",
                    root.display()
                )))
            }
            _ => Ok(()),
        }
    }

    /// One replica's archive has gaps where that replica was away, so all of them count.
    fn configured_archives(&self) -> Vec<PathBuf> {
        let service = self.service.iter();
        let replicas = service.flat_map(|it| (0..MAX_MEMBERS).map(|n| ReplicaDirectory::of(it, n)));
        let checked = replicas.filter(|it| check_files(&it.0).is_ok());
        let others = checked.filter_map(|it| load(&it.configuration()).ok());
        let mut roots: Vec<_> = others.filter_map(|it| it.ledger.archive).collect();
        roots.extend(self.config.ledger.archive.clone());
        roots.retain(|it| it.is_dir());
        roots.sort();
        roots.dedup();
        roots
    }

    /// Whether it and its archive have every entry, if only without bodies.
    pub(super) fn has_all_entries(&self) -> bool {
        self.archive.reaches(self.ledger.horizon().next(), false) <= Sequence(1)
    }

    pub(super) const fn outbound(&self) -> &Outbound {
        &self.config.outbound
    }

    pub(super) fn membership(&self) -> &Membership {
        &self.membership
    }

    pub(super) fn service_directory(&self) -> Option<&Path> {
        self.service.as_deref()
    }

    pub(super) fn description(&self) -> Result<LedgerDescription, Stop> {
        let settings = ReplaySettings::of(&self.config).map_err(|it| unusable(&it))?;
        let mut description = LedgerDescription::new(&self.ledger, settings);
        let first = Sequence(description.first_bodies);
        description.first_bodies = self.archive.reaches(first, true).0.max(1);
        Ok(description)
    }

    pub(super) fn chain(&self, http: HttpSettings) -> Result<Chain, Stop> {
        let stored = Configurations::new(&self.config.keys);
        let chain = stored.load(self.membership().clone(), http);
        chain.map_err(|it| unusable(&it))
    }

    pub(super) fn entries(&self, first: Sequence, whole: bool) -> Result<Entries, Stop> {
        let piece = if whole {
            self.ledger.entries(first)
        } else {
            self.ledger.bare_entries(first)
        };
        if matches!(piece, Err(LedgerError::Pruned { .. })) {
            let archived = self.archive.piece(first, whole);
            return archived.map_err(|error| unavailable(error.to_string()));
        }
        let piece = piece.map_err(|error| unusable(&error.into()))?;
        piece.ok_or_else(|| invalid(format!("the ledger lacks sequence {first}")))
    }

    /// A body that was not synced yet has an extension.
    pub(super) fn body(&self, body: &Blob) -> Result<Box<dyn Read>, Stop> {
        let directory = self.config.data.join("blobs");
        let packed = self.packed.get_or_init(|| PackedBodies::of(&directory));
        if let Some(bytes) = packed.read(body) {
            return Ok(Box::new(Cursor::new(bytes)));
        }
        let path = directory.join(body.digest.to_string());
        let own = [path.clone(), path.with_extension("new")].into_iter();
        let mut names = own.chain(self.archive.bodies(body));
        let file = names.find(|it| it.is_file()).map(File::open);
        match file {
            Some(Ok(file)) => Ok(Box::new(file.take(body.length))),
            _ => Err(unavailable(match packed.place(body) {
                Some((pack, _)) => format!(
                    "{} has no intact copy of the body {}",
                    pack.display(),
                    body.digest
                ),
                None => format!("cannot read {}", path.display()),
            })),
        }
    }

    /// After a rotation, the secrets are told apart by their fingerprints.
    pub(super) fn secret(&self, seal: Option<&Seal>) -> Option<Secret> {
        let own = &self.config.app.secret;
        let Some(seal) = seal else {
            let is_sealed = Seal::of_label(self.config.app.label()).is_some();
            let is_first = self.service.is_some() || !is_sealed;
            return Secret::read(own).ok().filter(|_| is_first);
        };
        let beside = std::fs::read_dir(own.with_file_name(".")).into_iter();
        let beside = beside.flatten().flatten();
        let beside = beside.filter(|it| it.file_name().to_string_lossy().starts_with("secret"));
        let is_small = |path: &PathBuf| {
            std::fs::metadata(path).is_ok_and(|it| it.is_file() && it.len() <= MAX_FILE_BYTES)
        };
        let files = std::iter::once(own.clone()).chain(beside.map(|it| it.path()));
        let mut secrets = files.filter(is_small).flat_map(|it| Secret::read(&it));
        secrets.find(|it| secret_fingerprint(it).starts_with(seal.secret()))
    }
}

fn load(file: &Path) -> Result<Config, Stop> {
    Config::load_for(file, None).map_err(|error| unusable(&error.into()))
}

/// Refuses pipes, devices and huge settings, which a reader would wait for or fill its memory with.
fn check_files(directory: &Path) -> Result<(), Stop> {
    let small = [
        "FORMAT",
        "behavior",
        "membership",
        "restart-at-most",
        "secret",
        "start",
    ];
    for entry in std::fs::read_dir(directory).into_iter().flatten().flatten() {
        let Ok(metadata) = std::fs::metadata(entry.path()) else {
            continue;
        };
        let is_socket = std::os::unix::fs::FileTypeExt::is_socket(&metadata.file_type());
        let is_small = small.iter().any(|name| entry.file_name() == *name);
        let fits = metadata.is_file() && !(is_small && metadata.len() > MAX_FILE_BYTES);
        if !(fits || metadata.is_dir() || is_socket) {
            let path = entry.path();
            let why = format!("{} is too large, or not a regular file", path.display());
            return Err(invalid(why));
        }
    }
    Ok(())
}

/// The sidecar's next steps are for the ledger's owner.
fn unusable(error: &SidecarError) -> Stop {
    let text = error.to_string();
    invalid(text.lines().next().unwrap_or_default())
}
