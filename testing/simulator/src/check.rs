//! The checkers: what must hold in every world, however it was broken.
//!
//! Some look at each event as it happens, others at the end of a run. They see what leaves the
//! replicas, what the apps did, and what clients were told.
//!
//! Each checker states its invariant. These invariants span several checkers, some of them in
//! `world`:
//!
//! | Area | Invariant |
//! |---|---|
//! | Log | All ledgers are prefixes of one log, which the apps execute. Only its roots can get 2f+1 signers. Agreed time never decreases, nor runs far ahead of the clocks. |
//! | `Directory` apps | A requested point follows an administrator's demand, or lies two minutes after the previous point of a crash-safe app. No correct member stores or runs files that are forged or lack an acknowledged write, unless the administrator has trusted a faulty member or accepted the loss. In the end all serve. |
//! | Pages that differ | No two certified responses show different values of one store, unless the first is a read and a correct member that gave it has since got another value by replay, or any did in a replay that skipped that read. Catching up on calls that an earlier process ran counts as a replay, but only for the reads on which that member voted. No member vouches for a snapshot against a certified response. None votes with data that contradicts its own certified responses, and some correct member keeps files with each acknowledged write. A deterministic app is never repaired. Pruning leaves f+1 correct witnesses. While q correct members of a crash-safe app with equal files vote, the others do so again. |
//! | The same, in calm runs | A response that q correct members give within the wait of rule 88 gets no 502. Unless an app crashes, at most n−q are rebuilt or halted; without faulty members, an opposed app also gets the files of f+1 vouchers that outnumber it. |
//! | Configurations | Each has one successor, which f+1 correct members approved. It orders no request while paused, and cosigns nothing after its end. |
//! | Recovery | A replica that could rebuild its app from its own disk still can. No response comes from a forged, outvoted or partly restored state. If the apps of 3f+1 correct replicas split, the responses of only one group are certified. A call is void only by the votes of q members. |
//! | Horizon | No leaf outlasts the expiry of a horizon above it, and the log has passed that expiry. No replica judges a batch while it lacks a remembered leaf. An anchor gives the state of the whole log, and faulty peers cannot lead a replica through old ones. |
//! | Journal | Synced records are read back, or corruption is reported. |
//! | Responses | No response is lost, and tentative responses equal committed ones. There is no 502 where q+f apps agreed, or n−f before behavior version 8. From that version on, q members gave each certified response. |

mod agreement;
mod blame;
mod call_times;
mod configurations;
mod convictions;
mod cosignatures;
mod directories;
mod history;
mod horizons;
mod judgements;
mod linearizability;
mod order;
pub mod outcalls;
mod reads;
mod recovery;
mod restart_points;
pub mod ticks;
mod values;
mod verdicts;
mod voids;
mod votes;
mod waits;

use std::collections::{BTreeMap, BTreeSet};

use byzantine_consensus::{Digest, ReplicaId, Sequence, UnixMillis, View};

use crate::executor::Called;

pub use agreement::{rebuild, stands_at};
pub use call_times::{AROUND_CALL_TIMES, Proposal};
pub use configurations::Group;
pub use directories::DirectoryChecks;
pub use history::{Runs, witness};
pub use horizons::{expires_in_time, is_a_state_of, judges_with_all_keys};
pub use judgements::{AROUND_EXPIRY, EXPIRED_KEY_REUSED, judged_rightly};
pub use linearizability::linearizable;
pub use reads::{bank_after, place_reads};
pub use recovery::Holdings;
pub use restart_points::LoggedPoints;
pub use values::ValueChecks;
pub use verdicts::is_verdict;
pub use voids::{Counted, voids_agree, voids_have_quorums};
pub use votes::Speaker;
pub use waits::WaitChecks;

use votes::Votes;

/// What clocks may be wrong in all, in milliseconds: far less than what a liar would gain from.
const HOUR: u64 = 3_600_000;

/// A broken promise.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Violation {
    pub invariant: &'static str,
    pub detail: String,
}

impl Violation {
    pub fn new(invariant: &'static str, detail: impl Into<String>) -> Self {
        let detail = detail.into();
        Self { invariant, detail }
    }

    /// The violation of an invariant, unless it `holds`.
    pub fn unless(
        holds: bool,
        invariant: &'static str,
        detail: impl FnOnce() -> String,
    ) -> Result<(), Self> {
        if holds {
            Ok(())
        } else {
            Err(Self::new(invariant, detail()))
        }
    }
}

/// What the checkers have seen so far. They name a replica by its machine, which stays the same in
/// all configurations; in configuration 0 that is its number.
#[derive(Debug, Default)]
pub struct Checks {
    /// Replicas that may contradict themselves: liars, and those whose disk went back unnoticed.
    pub faulty: BTreeSet<ReplicaId>,
    /// Replicas that f bounds: the faulty, and correct ones that cannot serve, since
    /// they are down for good or abstain.
    pub impaired: BTreeSet<ReplicaId>,
    /// The configurations that have begun.
    pub groups: Vec<Group>,
    /// By configuration.
    votes: BTreeMap<(usize, ReplicaId), Votes>,
    signatures: convictions::Signatures,
    ordered: BTreeMap<(usize, Sequence), order::Ordered>,
    /// The last sequence that a correct replica cosigned in each configuration.
    cosigned_in: BTreeMap<usize, Sequence>,
    results: BTreeMap<Sequence, BTreeMap<ReplicaId, Vec<Option<Digest>>>>,
    batches: BTreeMap<Sequence, Digest>,
    calls: BTreeMap<u64, Called>,
    /// The timestamps that correct primaries proposed, by configuration and view.
    timestamps: BTreeMap<(usize, View), BTreeMap<Sequence, UnixMillis>>,
    roots: BTreeMap<u64, cosignatures::Roots>,
    /// The largest size that each replica cosigned.
    largest: BTreeMap<ReplicaId, u64>,
    /// Whether apps may differ, so that an odd answer blames nobody.
    pub odd_apps: bool,
    /// The last sequence whose bodies any correct machine has dropped.
    pub most_pruned: Sequence,
    recovery: recovery::Recovery,
}

impl Checks {
    pub fn is_correct(&self, replica: ReplicaId) -> bool {
        !self.faulty.contains(&replica)
    }
}
