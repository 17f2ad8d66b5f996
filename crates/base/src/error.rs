//! Why a sidecar cannot start or had to stop; every message says what to do next.

mod keystore;
mod ledger;
mod snapshot;

use std::net::SocketAddr;
use std::path::PathBuf;

pub use byzantine_config::ConfigError;
use byzantine_proof::ProofError;
pub use keystore::KeystoreError;
pub use ledger::LedgerError;
pub use snapshot::SnapshotError;

/// Why a sidecar cannot start or had to stop.
#[derive(Debug, thiserror::Error)]
#[allow(missing_docs, reason = "the messages say it")]
pub enum SidecarError {
    #[error(transparent)]
    Config(#[from] ConfigError),
    #[error(transparent)]
    Keystore(#[from] KeystoreError),
    #[error(transparent)]
    Ledger(#[from] LedgerError),
    #[error(transparent)]
    Snapshots(#[from] SnapshotError),
    #[error(transparent)]
    Secret(#[from] byzantine_determinism::SecretError),
    #[error(
        "cannot provide the app's time and randomness: {source}; free space for the files of \
         `app.determinism`, or let the app read the headers Byzantine-Time and \
         Byzantine-Seed and choose `determinism: Own`"
    )]
    Page { source: std::io::Error },
    #[error("cannot install the launcher at {}: {source}; `launcher` in the configuration must name \
        a file in a writable directory", path.display())]
    Launcher {
        path: PathBuf,
        source: std::io::Error,
    },
    #[error("cannot use the behavior record {}: {source}; check its permissions, restore it from \
        another replica, or run the release that wrote it", path.display())]
    BehaviorRecord {
        path: PathBuf,
        source: std::io::Error,
    },
    #[error("this replica has no data, and {} does not name the service's behavior version; for a \
        new service, write {} to that file on every replica. To join an existing one, copy the file \
        `behavior` from a member's key directory, or write 1 if no member has it",
        path.display(), byzantine_behavior::LATEST)]
    NoBehaviorRecord { path: PathBuf },
    #[error("cannot use the record {}: {source}; check its permissions, or copy it from another \
        replica", path.display())]
    InputsRecord {
        path: PathBuf,
        source: std::io::Error,
    },
    #[error("cannot read the membership {}: {source}; `membership` in the configuration must \
        name the file that `byz run` or the operator wrote", path.display())]
    MembershipUnreadable {
        path: PathBuf,
        source: std::io::Error,
    },
    #[error("the membership {} is not valid: {source}; copy it unchanged from another replica",
        path.display())]
    Membership { path: PathBuf, source: ProofError },
    #[error(
        "replica {replica} is not one of the {members} members; correct `replica` in the \
        configuration"
    )]
    NotAMember { replica: u8, members: usize },
    #[error(
        "`peers` lists {found} addresses for {members} members; list host:port of every \
        replica, by its number"
    )]
    PeerAddresses { found: usize, members: usize },
    #[error("cannot use {}: {source}; copy it from another replica, or approve the successor \
        again", path.display())]
    Configuration {
        path: PathBuf,
        source: std::io::Error,
    },
    #[error("the certified reconfiguration is unusable: {source}; upgrade this sidecar")]
    Reconfiguration { source: byzantine_proof::ChainError },
    #[error(
        "this replica has been in configuration {found}, but its proofs end at {known}; copy the \
        directory `configurations` from beside another replica's keys"
    )]
    MissingProofs { found: u64, known: u64 },
    #[error("the {key} key in {} is not the one the membership lists for replica {replica}; \
        `keys`, `replica` and `membership` must belong together", directory.display())]
    ForeignKey {
        key: &'static str,
        directory: PathBuf,
        replica: u8,
    },
    #[error("this is the service's only replica, and its data in {} is incomplete: {what}. No \
             other replica has it, and signing again could contradict earlier responses, so \
             nothing was changed; repair the disk, or see \
             https://byzantine.dev/docs/guides/single-provider#lost-data", path.display())]
    OnlyCopyLost { path: PathBuf, what: String },
    #[error("the ledger in {} is corrupt and cannot be quarantined: {source}; check that the \
             directory is writable, or move its contents away", path.display())]
    SetAside {
        path: PathBuf,
        source: std::io::Error,
    },
    #[error("cannot use the data directory {}: {source}; check that it exists and is writable",
        path.display())]
    DataDirectory {
        path: PathBuf,
        source: std::io::Error,
    },
    #[error("the data directory {} was written by another version of this program, and was \
             not changed; if that was release ab6b100, or its migration was interrupted, run \
             `byz migrate`; otherwise run that version, or recreate the service with empty \
             directories for all its replicas (`byz run --fresh`; on Kubernetes, delete the \
             service and its volumes)",
        path.display())]
    DataFormat { path: PathBuf },
    #[error("another process uses the data directory {}; stop it first: two replicas with one \
        ledger would contradict each other", path.display())]
    DataDirectoryInUse { path: PathBuf },
    #[error("a recovery of this replica is incomplete, and its new data is in {}; repeat that \
        `byz recover` command", path.display())]
    Recovering { path: PathBuf },
    #[error(
        "cannot listen on {address} for {purpose}: {source}; free the port or choose \
        another in `listen`"
    )]
    Listen {
        address: SocketAddr,
        purpose: &'static str,
        source: std::io::Error,
    },
    #[error("cannot listen on {} for the app's launcher: {source}; `directory.control` must be in \
        a writable directory, on a file system that supports Unix sockets", path.display())]
    ControlSocket {
        path: PathBuf,
        source: std::io::Error,
    },
    /// The journal cannot be read or written. Nothing may be sent without it.
    #[error("the journal in {} failed: {source}; check the disk's health and free space, then \
        start again", path.display())]
    Journal {
        path: PathBuf,
        source: Box<dyn std::error::Error + Send + Sync>,
    },
    /// The mark beside the keys cannot be written. Without it a lost journal would go unnoticed.
    #[error("cannot write {}: {source}; the directory of the keys must be writable",
        path.display())]
    Mark {
        path: PathBuf,
        source: std::io::Error,
    },
    #[error("cannot create a TLS identity from the link key: {source}; generate new keys")]
    Tls {
        source: Box<dyn std::error::Error + Send + Sync>,
    },
    #[error("cannot start a thread: {source}; raise the limit on threads and start again")]
    Thread { source: std::io::Error },
    /// The driver's thread ended without having been asked to: a defect of this program.
    #[error("the driver stopped unexpectedly; keep the log and the data directory and report it")]
    DriverLost,
    /// The executor ended without having been asked to: a defect of this program.
    #[error("the executor stopped unexpectedly; keep the log and report it")]
    ExecutorLost,
    /// The administration port ended without having been asked to: a defect of this program.
    #[error("the administration port closed unexpectedly; keep the log and report it")]
    AdministrationLost,
    /// The metrics could not be set up: a defect of this program.
    #[error("cannot register a metric: {source}; this is a bug, please report it")]
    Metrics { source: prometheus::Error },
}
