//! All app calls: those in the ledger, and those handed to the executor that are not there yet.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex};

use byzantine_base::runtime::tasks::lock;
use byzantine_consensus::{Execution, Judgement, Sequence};
use byzantine_store::ledger::{CallRange, Ledger, LedgerError, call_range};
use byzantine_submission::History;

/// Fetched batches that are remembered: far more than the core gives the app in advance.
const MAX_FETCHED: usize = 4096;

/// The calls of one replica's app, in order. The driver adds to it; its length is bounded by the
/// core's window.
pub(crate) struct CallHistory {
    ledger: Arc<Ledger>,
    /// Each change is a single push or pop.
    recent: Mutex<VecDeque<Execution>>,
    fetched: Mutex<Fetched>,
}

/// The batches that came from peers with their certificates.
#[derive(Default)]
struct Fetched {
    /// The end of the latest entries.
    last: Sequence,
    sequences: VecDeque<Sequence>,
}

impl CallHistory {
    /// A history that begins with what is in the ledger.
    pub(crate) fn new(ledger: Arc<Ledger>) -> Self {
        Self {
            ledger,
            recent: Mutex::default(),
            fetched: Mutex::default(),
        }
    }

    /// Says that the batches which start from now on are certified already, up to `last`.
    pub(super) fn caught_up(&self, last: Sequence) {
        lock(&self.fetched).last = last;
    }

    fn note_if_fetched(&self, sequence: Sequence) {
        let mut fetched = lock(&self.fetched);
        if sequence <= fetched.last {
            if fetched.sequences.len() == MAX_FETCHED {
                fetched.sequences.pop_front();
            }
            fetched.sequences.push_back(sequence);
        }
    }

    /// Notes what is handed to the executor.
    pub(super) fn started(&self, execution: &Execution) {
        self.note_if_fetched(execution.sequence);
        let mut calls = execution.clone();
        // Those are this replica's own outcomes, and replays are compared with certified ones.
        calls.recorded = None;
        let called = |it: &Judgement| matches!(it, Judgement::Call(_));
        calls.items.retain(|item| called(&item.judgement));
        if !calls.items.is_empty() {
            lock(&self.recent).push_back(calls);
        }
    }

    /// Forgets what the ledger has now.
    pub(super) fn certified(&self, sequence: Sequence) {
        let mut recent = lock(&self.recent);
        while recent
            .front()
            .is_some_and(|first| first.sequence <= sequence)
        {
            recent.pop_front();
        }
    }

    /// Forgets all that is not in the ledger: it will be handed over anew.
    pub(super) fn start_over(&self) {
        lock(&self.recent).clear();
    }

    /// Calls handed over and not in the ledger yet.
    pub(super) fn uncertified(&self) -> usize {
        lock(&self.recent).len()
    }
}

impl History for CallHistory {
    fn calls_from(&self, sequence: Sequence, limit: usize) -> Result<Vec<Execution>, LedgerError> {
        // In this order: what leaves the recent ones is in the ledger before it does.
        let recent = lock(&self.recent).clone();
        let mut calls = self.ledger.calls_from(sequence, limit)?;
        let last = calls.last().map(|call| call.sequence);
        let later = |call: &Execution| call.sequence >= sequence && Some(call.sequence) > last;
        let remaining = limit.saturating_sub(calls.len());
        calls.extend(recent.into_iter().filter(later).take(remaining));
        Ok(calls)
    }

    fn batch_of_call(&self, ordinal: u64) -> Result<Sequence, LedgerError> {
        self.ledger.batch_of_call(ordinal)
    }

    fn call_ranges(&self, sequence: Sequence, limit: usize) -> Result<Vec<CallRange>, LedgerError> {
        // In the same order, for the same reason.
        let recent: Vec<_> = lock(&self.recent).iter().filter_map(call_range).collect();
        let mut ranges = self.ledger.call_ranges_from(sequence, limit)?;
        let next = ranges.last().map_or(sequence, |(last, ..)| last.next());
        ranges.extend(recent.into_iter().filter(|(at, ..)| *at >= next));
        ranges.truncate(limit);
        Ok(ranges)
    }

    fn last_certified(&self) -> Sequence {
        self.ledger.sequence()
    }

    fn was_fetched(&self, sequence: Sequence) -> bool {
        let fetched = lock(&self.fetched);
        sequence <= fetched.last && fetched.sequences.contains(&sequence)
    }
}
