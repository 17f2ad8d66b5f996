//! Why a service on this machine cannot be reconfigured.

use byzantine_proof::SuccessionError;

use crate::error::CommandError;

#[derive(Debug, thiserror::Error)]
pub(crate) enum ReconfigurationError {
    #[error("cannot reconfigure: {why}\n  next: {next}")]
    Refused { why: String, next: String },
    #[error("cannot reconfigure: {0}")]
    Succession(SuccessionError),
    #[error(
        "too few sidecars give the same configuration at {attempts}\n  next: start the service; only a \
         running one can be reconfigured"
    )]
    NoConfiguration { attempts: String },
}

impl CommandError for ReconfigurationError {
    fn exit_code(&self) -> u8 {
        match self {
            Self::Refused { .. } | Self::Succession(_) => 1,
            Self::NoConfiguration { .. } => 3,
        }
    }
}
