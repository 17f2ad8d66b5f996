//! Why `byz run` cannot start a service, or keep it running.

use std::io;
use std::path::PathBuf;

use crate::error::CommandError;

#[derive(Debug, thiserror::Error)]
pub(super) enum RunError {
    #[error(
        "{} is not empty and was not created by `byz run`\n  next: choose another directory with \
         --data", .directory.display()
    )]
    NotOurs { directory: PathBuf },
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
}

impl CommandError for RunError {
    fn exit_code(&self) -> u8 {
        match self {
            Self::Recovering { .. }
            | Self::QuorumLost { .. }
            | Self::PortInUse { .. }
            | Self::Crashing { .. } => 1,
            Self::NotOurs { .. } | Self::ForeignData { .. } | Self::ChangedService { .. } => 2,
        }
    }
}
