//! Why a command could not do what was asked; every message says what to do next.

use std::io;
use std::path::PathBuf;

use byzantine_proof::{EpochError, ProofError, SuccessionError};
use byzantine_resource::ResourceError;
#[cfg(target_os = "linux")]
use byzantine_sidecar::SidecarError;
#[cfg(target_os = "linux")]
use byzantine_sidecar::recover::RecoveryError;
#[cfg(target_os = "linux")]
use byzantine_sidecar::storage::keystore::KeystoreError;
#[cfg(target_os = "linux")]
use byzantine_sidecar::storage::ledger::LedgerError;

use crate::files::FileError;
use crate::files::spool::SpoolError;
#[cfg(target_os = "linux")]
use crate::host::app::AppError;
#[cfg(target_os = "linux")]
use crate::host::project::ProjectError;

/// A command that failed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum CliError {
    #[error(
        "cannot start: {source}\n  next: raise the limits on processes and open files (ulimit)"
    )]
    Runtime { source: io::Error },
    #[error(transparent)]
    File(#[from] FileError),
    #[cfg(target_os = "linux")]
    #[error(transparent)]
    Project(#[from] ProjectError),
    #[cfg(target_os = "linux")]
    #[error(transparent)]
    App(#[from] AppError),
    #[error("{why}\n  next: {next}")]
    Cluster { why: String, next: String },
    #[error("{why}\n  next: {next}")]
    Evidence { why: String, next: &'static str },
    #[error("{0}\n  next: {next}", next = .0.next_step())]
    Spool(#[from] SpoolError),
    #[error("{}: {source}", .path.display())]
    Manifest {
        path: PathBuf,
        source: Box<ResourceError>,
    },
    #[error(
        "{location} is not a policy: {source}\n  next: write it with `byz policy` where the service \
         is operated"
    )]
    Policy {
        location: String,
        source: ProofError,
    },
    #[error(
        "cannot use {}: {why}\n  next: undo the edit, or restore the file from a backup; as a last \
         resort, `byz run --fresh` deletes all data and creates a new service", .path.display()
    )]
    MembershipFile { path: PathBuf, why: String },
    #[error("cannot create the membership: {source}\n  next: check the service's name and size")]
    Membership { source: ProofError },
    #[error(
        "`{url}` cannot be called: {why}\n  next: give a gateway's address, such as \
             http://127.0.0.1:15080/path"
    )]
    Url { url: String, why: &'static str },
    #[error(
        "no certificate authorities are known here, so no https:// address can be called: {source}\
         \n  next: install ca-certificates, or name a file of authorities with SSL_CERT_FILE"
    )]
    NoAuthorities { source: io::Error },
    #[error("{url} has a path\n  next: give gateways by scheme, host and port only")]
    GatewayPath { url: String },
    #[error(
        "cannot read the checkpoint in {}: {source}\n  next: restore it; or remove it, and a fork \
         before now goes unnoticed", .path.display()
    )]
    Checkpoint { path: PathBuf, source: io::Error },
    #[error(
        "cannot use {}: {source}\n  next: restore the file; or delete it, and the proofs are \
         fetched again", .path.display()
    )]
    Epochs { path: PathBuf, source: EpochError },
    #[error(
        "`{key}` is no Idempotency-Key\n  next: use 1 to 255 visible ASCII characters, \
             or a string in double quotes"
    )]
    Key { key: String },
    #[error(
        "cannot sign with {}: {why}\n  next: give an unencrypted Ed25519 key in PKCS #8, as \
         `byz keygen --client FILE` or `openssl genpkey -algorithm ed25519` writes it",
        .path.display()
    )]
    Identity { path: PathBuf, why: &'static str },
    #[error("no verified response:\n{attempts}\n  next: {next}")]
    NoAnswer {
        attempts: String,
        next: String,
        refused: bool,
    },
    #[error("{given} says nothing without {missing}\n  next: add {missing}, or remove {given}")]
    Lacks {
        given: &'static str,
        missing: &'static str,
    },
    #[error("{problem}\n  next: {next}")]
    Usage { problem: String, next: &'static str },
    #[error("{option} {given}: {why}\n  next: {next}")]
    Option {
        option: &'static str,
        given: String,
        why: String,
        next: String,
    },
    #[error(
        "port {port} ({purpose} of replica {replica}) cannot be used: {source}\n  next: stop \
         the process that uses it, or choose another range with --port, such as --port {suggestion}"
    )]
    PortInUse {
        port: u16,
        purpose: &'static str,
        replica: usize,
        source: io::Error,
        suggestion: u16,
    },
    #[error(
        "{} holds the data of another service: {change}\n  next: \
         use the earlier value, choose another directory with --data, or delete its data with \
         --fresh",
        .directory.display()
    )]
    ForeignData { directory: PathBuf, change: String },
    #[error(
        "{} holds a service with other settings: {change}\n  next: \
         add {flag} to change the service, use the earlier value, or choose another directory \
         with --data",
        .directory.display()
    )]
    ChangedService {
        directory: PathBuf,
        change: String,
        flag: &'static str,
    },
    #[error("cannot reconfigure: {why}\n  next: {next}")]
    Reconfiguration { why: String, next: String },
    #[error(
        "no replica reports its void requests:\n{attempts}\n  next: check that the service runs, \
         and that its sidecars are of release 0.2.0 or later"
    )]
    NoVoidStatus { attempts: String },
    #[error(
        "no replica responds on its admin port:\n{attempts}\n  next: start the service, and run \
         this again"
    )]
    NoReplica { attempts: String },
    #[error("{why}\n  next: {next}")]
    Undecided { why: String, next: String },
    #[error("no replica has made a backup\n{attempts}")]
    NoBackup { attempts: String },
    #[cfg(target_os = "linux")]
    #[error("{0}")]
    Backup(#[from] byzantine_sidecar::backup::BackupError),
    #[error("cannot reconfigure: {0}")]
    Succession(SuccessionError),
    #[error(
        "cannot read {what} from {}: {source}\n  next: ask for the complete output of `{command}`",
        .path.display()
    )]
    Copied {
        path: PathBuf,
        what: &'static str,
        command: &'static str,
        source: ProofError,
    },
    #[error(
        "no sidecar gives its configuration at {attempts}\n  next: start the service; only a \
         running one can be reconfigured"
    )]
    NoConfiguration { attempts: String },
    #[error(
        "{} is not empty and was not created by `byz run`\n  next: choose another directory with \
         --data", .directory.display()
    )]
    NotOurs { directory: PathBuf },
    #[error("{} is in use by another `byz run`\n  next: stop that run, or choose another \
             directory with --data and other ports with --port", .directory.display())]
    DataInUse { directory: PathBuf },
    #[error("the service in {} is running\n  next: stop it first, or audit its public ledger \
             with `byz audit --replay URL`", .directory.display())]
    StillRunning { directory: PathBuf },
    #[error("no service found in {}\n  next: {next}", .directory.display())]
    NoData {
        directory: PathBuf,
        next: &'static str,
    },
    #[error("found several services\n  next: choose one with{}", data_options(.directories))]
    SeveralServices { directories: Vec<PathBuf> },
    #[error(
        "{shown} was written by release ab6b100\n  next: convert it with `byz migrate --data {shown}`",
        shown = .directory.display()
    )]
    NotMigrated { directory: PathBuf },
    #[cfg(target_os = "linux")]
    #[error(
        "{what} crashed {count} times within a minute; the last time, it {how}\n{output}  log: \
         {}\n  next: {next}", .log.display()
    )]
    Crashing {
        what: String,
        count: usize,
        how: String,
        output: String,
        log: PathBuf,
        next: &'static str,
    },
    #[error(
        "no replica responds on its admin port:\n{attempts}\n  next: start the \
             service with `byz run`, or give an address with --admin http://127.0.0.1:15082"
    )]
    NoStatus { attempts: String },
    #[error("cannot get the status through kubectl: {why}\n  next: {next}")]
    Kubectl { why: String, next: &'static str },
    #[error("cannot reach {name} through kubectl: {why}\n  next: {next}")]
    Unreachable {
        name: String,
        why: String,
        next: &'static str,
    },
    #[error(
        "cannot fetch the policy from {url}: {why}\n  next: check that this is the address of a gateway"
    )]
    NoPolicy { url: String, why: String },
    #[error("the ledgers do not agree:\n{findings}\n  next: {next}")]
    Audit {
        findings: String,
        next: &'static str,
    },
    #[cfg(target_os = "linux")]
    #[error("{0}")]
    Sidecar(#[from] SidecarError),
    #[cfg(target_os = "linux")]
    #[error("{0}")]
    Keystore(#[from] KeystoreError),
    #[cfg(target_os = "linux")]
    #[error("{0}")]
    Ledger(#[from] LedgerError),
    #[cfg(target_os = "linux")]
    #[error("{0}")]
    Migration(#[from] byzantine_migration::MigrationError),
    #[cfg(target_os = "linux")]
    #[error("{0}")]
    Recovery(#[from] RecoveryError),
    #[cfg(target_os = "linux")]
    #[error("cannot use {}: {source}", .path.display())]
    Report {
        path: PathBuf,
        source: RecoveryError,
    },
    #[error(
        "a recovery of the service in {} is incomplete\n  next: run `byz recover` again",
        .directory.display()
    )]
    Recovering { directory: PathBuf },
    #[error(
        "the quorum is lost: {left} of {members} members have their keys, and it takes \
         {quorum}\n  next: put the missing replica directories back, or run `byz recover --data {}`",
        .directory.display()
    )]
    QuorumLost {
        directory: PathBuf,
        left: usize,
        members: usize,
        quorum: usize,
    },
    #[error(
        "this command requires Linux\n  next: run it in a Linux container, a virtual machine or \
         WSL; the commands for clients and for Kubernetes work here"
    )]
    NeedsLinux,
}

fn data_options(directories: &[PathBuf]) -> String {
    let option = |path: &PathBuf| format!("\n    --data {}", path.display());
    let options: Vec<String> = directories.iter().map(option).collect();
    options.concat()
}

impl CliError {
    /// 1 failed, 2 wrong use, 3 cannot decide.
    pub(crate) fn exit_code(&self) -> u8 {
        match self {
            Self::File(error) => error.exit_code(),
            #[cfg(target_os = "linux")]
            Self::Project(error) => error.exit_code(),
            #[cfg(target_os = "linux")]
            Self::App(error) => error.exit_code(),
            Self::Url { .. }
            | Self::GatewayPath { .. }
            | Self::Key { .. }
            | Self::Lacks { .. }
            | Self::Usage { .. }
            | Self::Option { .. }
            | Self::Manifest { .. }
            | Self::ForeignData { .. }
            | Self::ChangedService { .. }
            | Self::NotOurs { .. } => 2,
            Self::Spool(_)
            | Self::Policy { .. }
            | Self::Identity { .. }
            | Self::Checkpoint { .. }
            | Self::Epochs { .. }
            | Self::Evidence { .. }
            | Self::NoData { .. }
            | Self::SeveralServices { .. }
            | Self::NoStatus { .. }
            | Self::NoVoidStatus { .. }
            | Self::NoReplica { .. }
            | Self::Undecided { .. }
            | Self::Kubectl { .. }
            | Self::Unreachable { .. }
            | Self::NoConfiguration { .. }
            | Self::Copied { .. }
            | Self::NoPolicy { .. }
            | Self::NoAuthorities { .. }
            | Self::NoAnswer { refused: false, .. } => 3,
            _ => 1,
        }
    }
}
