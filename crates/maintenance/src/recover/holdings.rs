//! What a survivor has of the log and the app's state, and whether a service can begin with that.

use std::cmp::Reverse;

use borsh::{BorshDeserialize, BorshSerialize};
use byzantine_base::config::StateKind;
use byzantine_consensus::{CheckpointCertificate, LedgerState, Sequence, UnixMillis};
use byzantine_proof::Chain;
use byzantine_recovery::{Floor, key_expiry};

use super::confirmation::Confirmation;
use super::snapshots::Snapshot;

/// The extent of a survivor's ledger, with the certified entries of its journal.
#[derive(Debug, Clone, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub(super) struct Holdings {
    pub(super) end: CheckpointCertificate,
    /// The last sequence without an entry, and its time.
    pub(super) horizon: (Sequence, UnixMillis),
    pub(super) first_bodies: Sequence,
    pub(super) snapshots: Vec<Snapshot>,
}

/// The log that the recovered service continues.
#[derive(Clone, Copy)]
pub(super) struct Goal<'a> {
    pub(super) chain: &'a Chain,
    pub(super) end: &'a LedgerState,
    pub(super) state: StateKind,
    pub(super) confirmation: &'a Confirmation,
}

/// What an app is rebuilt from, the best first.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Start<'a> {
    Confirmed(&'a Snapshot),
    /// Every call is replayed, or the app has no state.
    Nothing,
    Trusted(&'a Snapshot),
}

/// Orders the survivors by their [`Start`], the best first.
pub(super) type Preference = (u8, Reverse<u64>);

impl Goal<'_> {
    /// The place in `all` of the survivor to begin with. Otherwise why each one is not enough.
    pub(super) fn base(&self, all: &[&Holdings]) -> Result<usize, Vec<&'static str>> {
        let fitting = (0..all.len()).filter(|it| self.obstacle(all[*it], all).is_none());
        let rank = |it: &Holdings| {
            let history = (it.first_bodies, it.horizon.0);
            (self.preference(it), history, Reverse(it.end.sequence()))
        };
        let best = fitting.min_by_key(|it| rank(all[*it]));
        best.ok_or_else(|| all.iter().filter_map(|it| self.obstacle(it, all)).collect())
    }

    /// Absent if the app cannot be rebuilt from this survivor.
    pub(super) fn start<'a>(&self, base: &'a Holdings) -> Option<Start<'a>> {
        let serving = || base.snapshots.iter().filter(|it| self.serves(base, it));
        let confirmed = serving().filter(|it| self.confirmation.confirms(it));
        let trusted = serving().filter(|it| self.confirmation.trusts(it));
        (confirmed.max_by_key(|it| it.ordinal).map(Start::Confirmed))
            .or_else(|| self.needs_no_snapshot(base).then_some(Start::Nothing))
            .or_else(|| trusted.max_by_key(|it| it.ordinal).map(Start::Trusted))
    }

    /// For a `Directory` app, a newer snapshot counts for more than a longer history: it may have
    /// been taken, or adopted, because the calls before it do not replay.
    pub(super) fn preference(&self, base: &Holdings) -> Preference {
        let age = |it: &Snapshot| match self.state {
            StateKind::Directory => Reverse(it.ordinal),
            _ => Reverse(0),
        };
        match self.start(base) {
            Some(Start::Confirmed(it)) => (0, age(it)),
            Some(Start::Nothing) => (1, Reverse(0)),
            Some(Start::Trusted(it)) => (2, age(it)),
            None => (3, Reverse(0)),
        }
    }

    /// Whether the members get this snapshot of the survivor that they begin with.
    pub(super) fn installs(&self, base: &Holdings, snapshot: &Snapshot) -> bool {
        self.admits(snapshot) && self.confirmation.confirms(snapshot)
            || self.start(base) == Some(Start::Trusted(snapshot))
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
        } else if self.start(base).is_none() {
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

    fn needs_no_snapshot(&self, base: &Holdings) -> bool {
        self.state == StateKind::None
            || (Floor::of(self.chain).is_none() && base.first_bodies.0 <= 1)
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
    use byzantine_proof::{Digest, ReplicaId};
    use byzantine_test_support::members::membership;

    use super::super::confirmation::Trusted;
    use super::super::snapshots::Mark;
    use super::super::snapshots::tests::snapshot;
    use super::*;

    const MINUTE: u64 = 60_000;

    /// A log that ends at sequence 20.
    fn holdings(first_bodies: u64, snapshots: &[(u64, &str, Mark)]) -> Holdings {
        let certificate = Certificate {
            sequence: Sequence(20),
            size: 40,
            root: Digest::of(b""),
            cosignatures: Vec::new(),
        };
        Holdings {
            end: CheckpointCertificate {
                certificate,
                batch_leaf: String::new(),
                path: Vec::new(),
            },
            horizon: (Sequence(0), UnixMillis(0)),
            first_bodies: Sequence(first_bodies),
            snapshots: snapshots
                .iter()
                .map(|it| snapshot(it.0, it.1, it.2))
                .collect(),
        }
    }

    /// Judges survivors whose log ends half an hour after it began.
    fn judge<T>(
        (state, key_retention_ms, trusted): (StateKind, u64, Trusted),
        all: &[&Holdings],
        question: impl FnOnce(Goal<'_>) -> T,
    ) -> T {
        let mut http = byzantine_test_support::http_settings();
        http.key_retention_ms = key_retention_ms;
        let end = LedgerState {
            sequence: Sequence(20),
            ordinal: 20,
            time: UnixMillis(30 * MINUTE),
            ..LedgerState::default()
        };
        let reported = (0..).map(ReplicaId).zip(all);
        let reported =
            reported.flat_map(|(id, it)| it.snapshots.iter().map(move |one| (id, one.clone())));
        let mut confirmation = Confirmation::new(reported.collect(), 2, None);
        confirmation.trusted = trusted;
        question(Goal {
            chain: &Chain::new(membership(0), http),
            end: &end,
            state,
            confirmation: &confirmation,
        })
    }

    /// The survivor to begin with, and the sequences of the snapshots that the members get.
    fn chosen(state: StateKind, all: [&Holdings; 2]) -> (usize, Vec<u64>) {
        judge((state, MINUTE, Trusted::Any), &all, |goal| {
            let place = goal.base(&all).unwrap();
            let installed = all[place]
                .snapshots
                .iter()
                .filter(|it| goal.installs(all[place], it));
            (place, installed.map(|it| it.sequence.0).collect())
        })
    }

    #[test]
    fn a_refusal_after_the_key_retention_was_raised_names_that_setting() {
        let mut pruned = holdings(6, &[]);
        pruned.horizon.0 = Sequence(4);
        let all = [&pruned];
        let base = |ms| {
            judge((StateKind::None, ms, Trusted::Any), &all, |it| {
                it.base(&all)
            })
        };
        assert_eq!(base(MINUTE), Ok(0));
        let why = base(60 * MINUTE).unwrap_err()[0];
        assert!(why.contains("idempotency keys"), "{why}");
        assert!(why.contains("http.keyRetention was raised"), "{why}");
    }

    #[test]
    fn a_confirmed_snapshot_comes_before_a_whole_replay_and_that_before_trust() {
        let deviating = holdings(1, &[(8, "wrong", Mark::None), (16, "worse", Mark::None)]);
        let correct = holdings(9, &[(8, "right", Mark::Certified), (16, "new", Mark::None)]);
        let pruned = holdings(9, &[(8, "own", Mark::None), (16, "late", Mark::None)]);
        let useless = holdings(9, &[]);
        for state in [StateKind::Memory, StateKind::Durable, StateKind::Directory] {
            assert_eq!(chosen(state, [&deviating, &correct]), (1, vec![8]));
            assert_eq!(chosen(state, [&pruned, &deviating]), (1, vec![]));
            assert_eq!(chosen(state, [&useless, &pruned]), (1, vec![16]));
            assert_eq!(chosen(state, [&pruned, &pruned]), (0, vec![8, 16]));
        }
    }

    #[test]
    fn only_a_directory_app_gives_up_history_for_a_newer_snapshot() {
        let long = holdings(1, &[(8, "old", Mark::Certified)]);
        let recent = holdings(9, &[(16, "new", Mark::Certified)]);
        assert_eq!(chosen(StateKind::Memory, [&recent, &long]), (1, vec![8]));
        assert_eq!(
            chosen(StateKind::Directory, [&long, &recent]),
            (1, vec![16])
        );
    }

    #[test]
    fn an_installation_uses_no_unconfirmed_snapshot_but_the_one_that_the_plan_names() {
        let [named, other] = ["named", "other"].map(|it| holdings(9, &[(8, it, Mark::None)]));
        let base = |trusted: Option<&Snapshot>, all: &[&Holdings]| {
            let terms = (StateKind::Memory, MINUTE, Trusted::Only(trusted.cloned()));
            judge(terms, all, |it| it.base(all).ok())
        };
        assert_eq!(base(named.snapshots.first(), &[&other, &named]), Some(1));
        assert_eq!(base(named.snapshots.first(), &[&other]), None);
        assert_eq!(base(None, &[&named]), None);
    }
}
