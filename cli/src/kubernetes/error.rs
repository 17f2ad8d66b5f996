//! Why a command cannot work with a service on Kubernetes.

use crate::error::CommandError;

#[derive(Debug, thiserror::Error)]
pub(crate) enum ClusterError {
    #[error("{why}\n  next: {next}")]
    Failed { why: String, next: String },
    #[error("cannot get the status through kubectl: {why}\n  next: {next}")]
    NoStatus { why: String, next: &'static str },
    #[error("cannot reach {name} through kubectl: {why}\n  next: {next}")]
    Unreachable {
        name: String,
        why: String,
        next: &'static str,
    },
}

impl CommandError for ClusterError {
    fn exit_code(&self) -> u8 {
        match self {
            Self::Failed { .. } => 1,
            Self::NoStatus { .. } | Self::Unreachable { .. } => 3,
        }
    }
}
