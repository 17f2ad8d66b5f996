//! What a survivor has of the log and the app's state, and whether a service can begin with that.

use std::cmp::Reverse;

use borsh::{BorshDeserialize, BorshSerialize};
use byzantine_consensus::{CheckpointCertificate, LedgerState, Sequence, UnixMillis};
use byzantine_proof::Chain;
use byzantine_recovery::{Floor, key_expiry};

/// The extent of a survivor's ledger, with the certified entries of its journal.
#[derive(Debug, Clone, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub(super) struct Holdings {
    pub(super) end: CheckpointCertificate,
    /// The last sequence without an entry, and its time.
    pub(super) horizon: (Sequence, UnixMillis),
    pub(super) first_bodies: Sequence,
    pub(super) snapshots: Vec<Snapshot>,
}

/// A snapshot of either kind.
#[derive(Debug, Clone, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub(super) struct Snapshot {
    /// The app version.
    pub(super) label: String,
    pub(super) sequence: Sequence,
    pub(super) ordinal: u64,
    /// Whether the place of its restart point may depend on the next sequence (rule 66).
    pub(super) is_provisional: bool,
    /// The name of its files, without an extension.
    pub(super) name: String,
}

/// The log that the recovered service continues.
#[derive(Clone, Copy)]
pub(super) struct Goal<'a> {
    pub(super) chain: &'a Chain,
    pub(super) end: &'a LedgerState,
    pub(super) is_stateless: bool,
}

impl Goal<'_> {
    /// The place in `all` of the survivor to begin with. Otherwise why each one is not enough.
    pub(super) fn base(&self, all: &[&Holdings]) -> Result<usize, Vec<&'static str>> {
        let fitting = (0..all.len()).filter(|it| self.obstacle(all[*it], all).is_none());
        let rank = |it: &Holdings| {
            let mut certified = it.snapshots.iter().filter(|one| !one.is_provisional);
            let has_certified = certified.any(|one| self.serves(it, one));
            let is_doubtful = !has_certified && !self.needs_no_snapshot(it);
            let history = (it.first_bodies, it.horizon.0);
            (
                is_doubtful,
                history,
                !has_certified,
                Reverse(it.end.sequence()),
            )
        };
        let best = fitting.min_by_key(|it| rank(all[*it]));
        best.ok_or_else(|| all.iter().filter_map(|it| self.obstacle(it, all)).collect())
    }

    /// Whether a snapshot is of the service's version, and depends on nothing above the log's end.
    pub(super) fn admits(&self, snapshot: &Snapshot) -> bool {
        let last = snapshot.sequence + u64::from(snapshot.is_provisional);
        snapshot.label == self.chain.current().app()
            && last <= self.end.sequence
            && snapshot.ordinal <= self.end.ordinal
    }

    /// Whether a proof supplies the entry of a sequence, which then is a RECONFIGURE (rule 39).
    pub(super) fn is_proved(chain: &Chain, sequence: Sequence) -> bool {
        let step = chain.end_of(sequence.0);
        step.is_some_and(|it| it.sequence() == sequence.0 && it.proof().recovery_digest().is_none())
    }

    fn obstacle(&self, base: &Holdings, all: &[&Holdings]) -> Option<&'static str> {
        let (horizon, time) = base.horizon;
        if self.reach(base, all) < self.end.sequence {
            Some("it lags, and no survivor has the bodies of the entries that it lacks")
        } else if horizon.0 > 0 && key_expiry(self.chain, horizon, time) >= self.end.time {
            Some(self.lacks_keys())
        } else if !self.can_rebuild(base) {
            Some("it has neither all requests nor a snapshot with the requests after it")
        } else {
            None
        }
    }

    /// The sidecars' files set the retention only until the first reconfiguration.
    fn lacks_keys(&self) -> &'static str {
        if self.chain.steps().is_empty() {
            "it lacks idempotency keys that are still remembered. Either it joined at an anchor, or \
             http.keyRetention was raised in the sidecars' files; in that case, restore the earlier \
             value in all of them"
        } else {
            "it joined at an anchor, and lacks idempotency keys that are still remembered"
        }
    }

    fn reach(&self, base: &Holdings, all: &[&Holdings]) -> Sequence {
        let mut last = base.end.sequence();
        loop {
            let joining = all.iter().filter(|it| it.first_bodies <= last.next());
            let proved = Self::is_proved(self.chain, last.next()).then(|| last.next());
            match joining.map(|it| it.end.sequence()).chain(proved).max() {
                Some(further) if further > last => last = further,
                _ => return last,
            }
        }
    }

    fn can_rebuild(&self, base: &Holdings) -> bool {
        self.needs_no_snapshot(base) || base.snapshots.iter().any(|it| self.serves(base, it))
    }

    fn needs_no_snapshot(&self, base: &Holdings) -> bool {
        self.is_stateless || (Floor::of(self.chain).is_none() && base.first_bodies.0 <= 1)
    }

    fn serves(&self, base: &Holdings, snapshot: &Snapshot) -> bool {
        let floor = Floor::of(self.chain).map(|it| it.sequence);
        self.admits(snapshot)
            && Some(snapshot.sequence) >= floor
            && base.first_bodies <= snapshot.sequence.next()
    }
}

#[cfg(test)]
mod tests {
    use byzantine_consensus::Certificate;
    use byzantine_proof::{Digest, HttpSettings};

    use super::*;
    use crate::message::void_vote::tests::membership;

    const MINUTE: u64 = 60_000;

    /// Judges a survivor whose log ends half an hour after its horizon.
    fn base(key_retention_ms: u64) -> Result<usize, Vec<&'static str>> {
        let mut http = HttpSettings::placeholder();
        http.key_retention_ms = key_retention_ms;
        let end = LedgerState {
            sequence: Sequence(9),
            time: UnixMillis(30 * MINUTE),
            ..LedgerState::default()
        };
        let certificate = Certificate {
            sequence: end.sequence,
            size: 18,
            root: Digest::of(b""),
            cosignatures: Vec::new(),
        };
        let holdings = Holdings {
            end: CheckpointCertificate {
                certificate,
                batch_leaf: String::new(),
                path: Vec::new(),
            },
            horizon: (Sequence(4), UnixMillis(0)),
            first_bodies: Sequence(6),
            snapshots: Vec::new(),
        };
        let goal = Goal {
            chain: &Chain::new(membership(0), http),
            end: &end,
            is_stateless: true,
        };
        goal.base(&[&holdings])
    }

    #[test]
    fn a_refusal_after_the_key_retention_was_raised_names_that_setting() {
        assert_eq!(base(MINUTE), Ok(0));
        let why = base(60 * MINUTE).unwrap_err()[0];
        assert!(why.contains("idempotency keys"), "{why}");
        assert!(why.contains("http.keyRetention was raised"), "{why}");
    }
}
