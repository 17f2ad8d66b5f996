//! Why the client cannot make a request, or has no verified response.

use std::io;
use std::path::PathBuf;

use byzantine_proof::{EpochError, ProofError};

use crate::error::CommandError;

#[derive(Debug, thiserror::Error)]
pub(crate) enum ClientError {
    #[error(
        "`{url}` cannot be called: {why}\n  next: give a gateway's address, such as \
             http://127.0.0.1:15080/path"
    )]
    Url { url: String, why: &'static str },
    #[error("{url} has a path\n  next: give gateways by scheme, host and port only")]
    GatewayPath { url: String },
    #[error(
        "`{key}` is no Idempotency-Key\n  next: use 1 to 255 visible ASCII characters, \
             or a string in double quotes"
    )]
    Key { key: String },
    #[error(
        "no certificate authorities are known here, so no https:// address can be called: {source}\
         \n  next: install ca-certificates, or name a file of authorities with SSL_CERT_FILE"
    )]
    NoAuthorities { source: io::Error },
    #[error(
        "{location} is not a policy: {source}\n  next: write it with `byz policy` where the service \
         is operated"
    )]
    Policy {
        location: String,
        source: ProofError,
    },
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
}

impl CommandError for ClientError {
    fn exit_code(&self) -> u8 {
        match self {
            Self::NoAnswer { refused: true, .. } => 1,
            Self::Url { .. } | Self::GatewayPath { .. } | Self::Key { .. } => 2,
            Self::NoAuthorities { .. }
            | Self::Policy { .. }
            | Self::Checkpoint { .. }
            | Self::Epochs { .. }
            | Self::Identity { .. }
            | Self::NoAnswer { .. } => 3,
        }
    }
}
