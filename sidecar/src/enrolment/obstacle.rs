//! Why a replica is not a member yet; each says what to do next.

use std::io;
use std::path::PathBuf;

use byzantine_base::telemetry::status::EnrolmentState;
use byzantine_proof::{ProofError, ReplicaId};
use byzantine_store::keystore::KeystoreError;
use http::StatusCode;

/// Why a replica is not a member yet.
#[derive(Debug, thiserror::Error)]
pub(super) enum Obstacle {
    #[error(
        "cannot reach the operator at {url}: {source}; is it running? a replica that was \
        enrolled before does not need it"
    )]
    Unreachable { url: String, source: io::Error },
    #[error("the connection to the operator at {url} broke: {source}")]
    Broken { url: String, source: hyper::Error },
    #[error("cannot use the CA certificates in {}: {source}; the operator writes them to the \
             service's ConfigMap, key ca.crt", path.display())]
    Authority {
        path: PathBuf,
        source: Box<dyn std::error::Error + Send + Sync>,
    },
    #[error("cannot read the token {}: {source}; the kubelet writes it to the pod's projected \
        volume", path.display())]
    TokenUnreadable { path: PathBuf, source: io::Error },
    #[error("the token {} names no pod; it must be a projected service account token",
        path.display())]
    TokenUnbound { path: PathBuf },
    #[error("the operator refuses this replica ({status}, {reason}): {detail}")]
    Refused {
        status: StatusCode,
        reason: String,
        detail: String,
    },
    #[error(
        "the operator at {url} responded with {status} and {found}; are the operator and the \
         sidecar from the same release?"
    )]
    Unexpected {
        url: String,
        status: StatusCode,
        found: &'static str,
    },
    #[error(
        "the operator sent an invalid membership: {source}; are the operator and the sidecar \
         from the same release?"
    )]
    Membership { source: ProofError },
    #[error(
        "the operator sent an invalid configuration: {source}; are the operator and the sidecar \
         from the same release?"
    )]
    Successor { source: ProofError },
    #[error("the membership in {} does not match this replica: {what}; give the replica the \
             volume on which it was enrolled", path.display())]
    ForeignMembership { path: PathBuf, what: &'static str },
    #[error("the membership {} is not valid: {source}; copy it unchanged from another replica",
        path.display())]
    MembershipDamaged { path: PathBuf, source: ProofError },
    #[error("the keys of replica {replica} are not in {}, but it is a member and others rely \
             on its keys: restore them from a copy, or give the replica a new incarnation; \
             keys are never replaced automatically", directory.display())]
    KeysLost {
        directory: PathBuf,
        replica: ReplicaId,
    },
    #[error(transparent)]
    Keys(#[from] KeystoreError),
    #[error("cannot use {} on the replica's volume: {source}; check that it is writable and \
             has free space", path.display())]
    Volume { path: PathBuf, source: io::Error },
}

impl Obstacle {
    /// In one word.
    pub(super) fn state(&self) -> EnrolmentState {
        match self {
            Self::Unreachable { .. }
            | Self::Broken { .. }
            | Self::Authority { .. }
            | Self::TokenUnreadable { .. }
            | Self::TokenUnbound { .. } => EnrolmentState::Unreachable,
            Self::Refused { .. }
            | Self::Unexpected { .. }
            | Self::Membership { .. }
            | Self::Successor { .. } => EnrolmentState::Refused,
            Self::KeysLost { .. } => EnrolmentState::KeysLost,
            Self::ForeignMembership { .. }
            | Self::MembershipDamaged { .. }
            | Self::Keys(_)
            | Self::Volume { .. } => EnrolmentState::ForeignVolume,
        }
    }
}
