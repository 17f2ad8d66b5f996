//! What a replica tells its gateway, people and metrics.

use crate::{Rejection, ReplicaId, RequestId, Sequence, View};

/// Why a replica wants a view to end.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Reason {
    /// A request waited for too long.
    Request,
    /// A sequence was open, or a RESOLVE due, for too long.
    Sequence,
    /// No NEW-VIEW came.
    NewView,
    /// The primary is slow.
    Slow,
    /// The primary proposed two batches for one sequence.
    Equivocation,
    /// The link to the primary ended.
    Link,
    /// The primary, this replica, or too many members sit out the view.
    Restart,
    /// Only a later view ends this replica's abstention.
    Abstention,
    /// It has no reason of its own: a quorum of others had one.
    Joined,
}

impl Reason {
    /// Every reason, for metrics that must exist before the first count.
    pub const ALL: [Self; 9] = [
        Self::Request,
        Self::Sequence,
        Self::NewView,
        Self::Slow,
        Self::Equivocation,
        Self::Link,
        Self::Restart,
        Self::Abstention,
        Self::Joined,
    ];

    /// The label in `byzantine_view_changes_total{reason}`.
    pub const fn label(self) -> &'static str {
        match self {
            Self::Request => "request",
            Self::Sequence => "sequence",
            Self::NewView => "new_view",
            Self::Slow => "slow",
            Self::Equivocation => "equivocation",
            Self::Link => "link",
            Self::Restart => "restart",
            Self::Abstention => "abstention",
            Self::Joined => "joined",
        }
    }
}

/// Why a gateway need not wait for a request any more.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Dropped {
    /// The ledger has its answer.
    Answered,
    /// It is not held any more, or found no room. It may still run, and may be submitted again.
    Lapsed,
    /// The end of its key is too far from the agreed time: an uncertified 410.
    Gone,
}

/// Something that people who watch the service want to know.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Notice {
    /// A request of this gateway ends without a new leaf.
    Dropped(RequestId, Dropped),
    /// A message was not accepted.
    Rejected {
        /// Who sent it, as far as that is known.
        replica: ReplicaId,
        /// Why.
        rejection: Rejection,
        /// Which kind of message.
        kind: &'static str,
    },
    /// Two signed, different votes of one replica for one phase, view and sequence.
    Equivocated {
        /// Who signed both.
        replica: ReplicaId,
        /// Where.
        sequence: Sequence,
    },
    /// This replica suspects the primary.
    Suspected {
        /// The view.
        view: View,
        /// Why.
        reason: Reason,
    },
    /// This replica waits for a new view.
    ViewChangeStarted {
        /// The view it moves to.
        view: View,
        /// This replica's own reason.
        reason: Reason,
    },
    /// A view opened here.
    ViewEntered(View),
    /// A batch was proposed by this replica.
    Proposed {
        /// Its sequence.
        sequence: Sequence,
        /// How many requests.
        requests: usize,
    },
    /// A batch was pre-prepared, prepared or committed here.
    Phase {
        /// `pre_prepare`, `prepare`, `commit`, `result` or `attest`.
        phase: &'static str,
        /// Its sequence.
        sequence: Sequence,
    },
    /// RESULTs cannot settle a sequence here; it waits for a RESOLVE or a certificate.
    Promised {
        /// The sequence.
        sequence: Sequence,
    },
    /// A RESOLVE settled a sequence.
    Resolved {
        /// The sequence.
        sequence: Sequence,
        /// How many of its requests are answered by a certified 502.
        verdicts: usize,
    },
    /// This replica had lost its votes and abstained; it votes again.
    VotesAgain {
        /// Above this sequence.
        sequence: Sequence,
    },
    /// A sequence was taken over from a peer's ledger.
    CaughtUp(Sequence),
}
