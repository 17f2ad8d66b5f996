//! An unordered read as the world sees it: the call for the app, and how the read ends.

use std::time::Duration;

use byzantine_proof::Signature;
use strum::{IntoStaticStr, VariantArray};

use crate::{Answer, Place, ReplicaId, Request, RequestId, Sequence};

/// Names a read at one replica.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct ReadTicket {
    /// The member that asked.
    pub gateway: ReplicaId,
    /// The ID of the request.
    pub id: RequestId,
    /// The sequence after which it runs.
    pub sequence: Sequence,
}

/// An unordered read for the app.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReadCall {
    /// What the outcome is reported under.
    pub ticket: ReadTicket,
    /// The request.
    pub request: Request,
    /// What its leaf says: the sequence and its agreed time, index 0, and no retention.
    pub place: Place,
    /// The app must have executed exactly this many calls.
    pub calls: u64,
    /// How long the outcome is of use.
    pub patience: Duration,
}

/// The gateway's own answer, with the signatures of k members in ascending order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ProvedRead {
    /// The answer. It holds its content, whatever the length.
    pub answer: Answer,
    /// The signatures of its leaf.
    pub signatures: Vec<(ReplicaId, Signature)>,
}

/// Why a read is ordered after all. As a string it is a label of `byzantine_unordered_reads_total`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, IntoStaticStr, VariantArray)]
#[strum(serialize_all = "snake_case")]
pub enum Fallback {
    /// The request or its response does not qualify.
    Ineligible,
    /// This replica or its app cannot serve reads now.
    Unavailable,
    /// The agreed time is too old.
    Stale,
    /// Too many reads of this gateway are waiting.
    Busy,
    /// Too many members refused, or had another response.
    Unmatched,
    /// Too few members replied in time.
    Timeout,
}

/// How a gateway's read ends.
pub type ReadEnd = Result<ProvedRead, Fallback>;
