//! What verified evidence proves.

use std::fmt;

use byzantine_consensus::{Sequence, View};
use byzantine_proof::{Member, Membership, Origin, PublicKey, ReplicaId};

/// The result of [`Evidence::verify`](crate::Evidence::verify). It displays as a sentence.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Verdict {
    /// What was done.
    pub offense: Offense,
    /// Who did it, by ascending number. A fork names nobody.
    pub culprits: Vec<Culprit>,
    /// The origin under which it was done; for a fork, that of the longer checkpoint.
    pub origin: Origin,
    /// The epoch of that origin.
    pub epoch: u64,
    /// The configuration, where the signatures name one.
    pub configuration: Option<u64>,
}

/// What no correct replica, or no service with at most f faulty ones, ever signs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
#[allow(missing_docs, reason = "the sentence of a verdict says it")]
pub enum Offense {
    #[error("signed two batches for view {view}, sequence {sequence}")]
    TwoBatches { view: View, sequence: Sequence },
    #[error("signed two results for sequence {sequence}")]
    TwoResults { sequence: Sequence },
    #[error("cosigned two logs that end at sequence {sequence}")]
    TwoLogs { sequence: Sequence },
    #[error("certified a log of {shorter} leaves, and one of {longer} that does not extend it")]
    Fork { shorter: u64, longer: u64 },
}

/// A convicted replica. Its number may be given to another replica later; its key is not.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct Culprit {
    /// Its number.
    pub replica: ReplicaId,
    /// Its vote key.
    pub key: PublicKey,
}

impl Culprit {
    pub(crate) const fn of(member: &Member) -> Self {
        Self {
            replica: member.id,
            key: member.vote,
        }
    }

    /// Whether a membership still lists this key under this number.
    pub fn is_in(&self, membership: &Membership) -> bool {
        membership.member(self.replica).map(|it| it.vote) == Some(self.key)
    }
}

impl fmt::Display for Verdict {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let numbers = self.culprits.iter().map(|it| it.replica.to_string());
        let numbers = numbers.collect::<Vec<_>>().join(", ");
        match self.culprits.len() {
            0 => write!(formatter, "the service {}", self.offense),
            1 => write!(formatter, "replica {numbers} {}", self.offense),
            _ => write!(formatter, "replicas {numbers} {}", self.offense),
        }
    }
}
