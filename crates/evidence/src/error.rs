//! Why a file is not evidence, and why evidence proves nothing.

use byzantine_proof::{Origin, ReplicaId};

use crate::encoding::MAX_EVIDENCE_BYTES;

/// Why bytes are not an evidence file. No message quotes them.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
#[allow(missing_docs, reason = "the messages say it")]
pub enum FormatError {
    #[error("it is larger than {MAX_EVIDENCE_BYTES} bytes")]
    TooLong,
    #[error("it is not text")]
    NotText,
    #[error("it does not start with the line `byzantine-evidence/v1`")]
    Header,
    #[error("line 2 is not `kind double-vote`, `kind double-certificate` or `kind fork`")]
    Kind,
    #[error("line {line} is missing, or does not start with `{name}`")]
    Missing { line: usize, name: &'static str },
    #[error("the value of `{name}` in line {line} is truncated or malformed")]
    Value { line: usize, name: &'static str },
    #[error("it continues after its last line, in line {line}")]
    Trailing { line: usize },
}

/// Why a well-formed file proves nothing.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
#[allow(missing_docs, reason = "the messages say it")]
pub enum VerifyError {
    /// Only this error can be resolved by another membership.
    #[error("it concerns {origin}, whose keys are not in the trusted membership")]
    Untrusted { origin: Origin },
    #[error("its membership has no replica {replica}")]
    NoMember { replica: ReplicaId },
    #[error("a signature of replica {replica} is invalid")]
    Signature { replica: ReplicaId },
    #[error("its two messages do not conflict")]
    NoConflict,
    #[error("a checkpoint does not end with the batch leaf of its sequence")]
    BatchLeaf,
    #[error("no replica has a valid cosignature on both checkpoints")]
    NoCommonSigner,
    #[error("a checkpoint has {found} valid cosignatures, and {needed} are required")]
    Quorum { found: usize, needed: usize },
    #[error("its consistency path does not lead to the longer checkpoint")]
    Path,
}
