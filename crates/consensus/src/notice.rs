//! What a replica tells its gateway, people and metrics.

use strum::{IntoStaticStr, VariantArray};

use crate::{Rejection, ReplicaId, RequestId, Sequence, View};

/// Why a replica wants a view to end. As a string it is a label of `byzantine_view_changes_total`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, IntoStaticStr, VariantArray)]
#[strum(serialize_all = "snake_case")]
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
    /// A member's message, of the kind named, was not accepted.
    Rejected(ReplicaId, Rejection, &'static str),
    /// A member sent two different votes for one phase, view and sequence.
    Equivocated(ReplicaId, Sequence),
    /// This replica suspects the primary of a view.
    Suspected(View, Reason),
    /// This replica left for a view, and waits for it to open.
    ViewChangeStarted(View, Reason),
    /// A view opened here.
    ViewEntered(View),
    /// This replica proposed a batch of so many requests.
    Proposed(Sequence, usize),
    /// A sequence passed `pre_prepare`, `prepare`, `commit`, `result` or `attest` here.
    Phase(&'static str, Sequence),
    /// RESULTs cannot settle a sequence here; it waits for a RESOLVE or a certificate.
    Promised(Sequence),
    /// A RESOLVE settled a sequence, and gave so many of its requests a certified 502.
    Resolved(Sequence, usize),
    /// This replica had lost its votes and abstained; it votes again above this sequence.
    VotesAgain(Sequence),
    /// A sequence was taken over from a peer's ledger.
    CaughtUp(Sequence),
}
