//! The checkers: what must hold in every world, however it was broken.
//!
//! Some look at each event as it happens, others at the end of a run. They see what leaves the
//! replicas, what the apps did, and what clients were told.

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
