//! Rule 107: the recoveries after which a `Directory` app starts with new random numbers.
//!
//! An app draws random numbers in advance when it starts, so a replay leaves it with those that lost
//! requests have used. The log does not say whether any were lost, so every recovery counts.

use byzantine_behavior::Feature;
use byzantine_consensus::Sequence;
use byzantine_proof::{Chain, Digest};

/// The recoveries around one start of the app.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Renewals {
    /// The digest of the last recovery before the start, which its key covers.
    pub last: Option<Digest>,
    /// The last sequence that the next recovery has kept or carried.
    pub next: Option<Sequence>,
}

impl Renewals {
    /// Those for a start whose first call lies after the sequence `passed`.
    pub fn around(chain: &Chain, passed: Sequence) -> Self {
        let mut renewals = Self::default();
        for step in chain.steps() {
            let begun = step.configuration();
            let recovery = begun.recovery();
            let Some(recovery) = recovery.filter(|_| begun.http().has(Feature::FreshRandomness))
            else {
                continue;
            };
            let end = Sequence(step.sequence() + recovery.carried.len() as u64);
            if end <= passed {
                renewals.last = step.proof().recovery_digest();
            } else {
                renewals.next = Some(renewals.next.map_or(end, |next| next.min(end)));
            }
        }
        renewals
    }
}
