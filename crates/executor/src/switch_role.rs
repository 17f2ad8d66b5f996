//! Switching the app's version: the part that this replica plays, and what it approves.
//!
//! [`Roles`] derives that part from the configurations. The executor does the work and reports an
//! [`Attempt`], and the [`Arbiter`] turns it into an approval and a status. The arbiter is a task of
//! its own, so that a pause ends even if the app hangs. `docs/protocol.md` has the rules.

mod arbiter;
mod failure;
mod role;
#[cfg(test)]
mod tests;

pub use arbiter::{Arbiter, ArbiterParts};
use byzantine_consensus::Sequence;
use byzantine_proof::Digest;
pub use role::Roles;
pub(crate) use role::{Pause, Role};

/// How the executor's work for a role has ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Attempt {
    pub(crate) role: Role,
    /// The error is a message for the administrator.
    pub(crate) result: Result<Reached, String>,
}

/// The state that an old version has handed over, or that a new one has taken over.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Reached {
    pub(crate) sequence: Sequence,
    /// This replica's synced snapshot of it, if the handover is by snapshot.
    pub(crate) snapshot: Option<Digest>,
}
