//! What a replay of a write is compared with while the write has no certificate here.
//!
//! Its client may have one already, or get one from votes that the replicas gave before they crashed.
//! So the replay must repeat this replica's own response. If there is none, the replayed response is
//! kept until the certificate arrives.

use std::collections::{BTreeMap, VecDeque};

use byzantine_consensus::{Answer, Execution, Outcome, Sequence};

use super::check::is_write;
use crate::app::stamp::ordinal;

/// Responses to the writes of uncertified batches. The core's window limits their number.
#[derive(Default)]
pub(super) struct Uncertified {
    /// This replica's outcomes, by batch and call, in ascending order.
    given: VecDeque<(Sequence, u64, Answer)>,
    /// What the running instance has responded to the other writes in a replay, by call.
    unchecked: BTreeMap<u64, (Sequence, Answer)>,
}

impl Uncertified {
    /// Keeps the `outcomes` of a batch's items from `first` on, and drops those up to `certified`.
    pub(super) fn note_given(
        &mut self,
        (batch, first): (&Execution, usize),
        outcomes: &[Outcome],
        certified: Sequence,
    ) {
        while (self.given.pop_front_if(|given| given.0 <= certified)).is_some() {}
        for (item, outcome) in batch.items[first..].iter().zip(outcomes) {
            if let (true, Some(call), Some(answer)) = (is_write(item), ordinal(item), outcome) {
                // A batch is handed over again when a configuration ends.
                while (self.given.pop_back_if(|given| given.1 >= call)).is_some() {}
                self.given.push_back((batch.sequence, call, answer.clone()));
            }
        }
    }

    /// The response that this replica has given to a write.
    pub(super) fn given(&self, call: u64) -> Option<Answer> {
        let found = self.given.binary_search_by_key(&call, |given| given.1);
        Some(self.given[found.ok()?].2.clone())
    }

    pub(super) fn note_unchecked(&mut self, batch: Sequence, call: u64, replayed: Answer) {
        self.unchecked.insert(call, (batch, replayed));
    }

    /// The first replayed response that waits for its certificate, with its batch and its call.
    pub(super) fn first_unchecked(&self) -> Option<(Sequence, (u64, Answer))> {
        let (call, (batch, replayed)) = self.unchecked.first_key_value()?;
        Some((*batch, (*call, replayed.clone())))
    }

    pub(super) fn note_checked(&mut self, call: u64) {
        self.unchecked.remove(&call);
    }

    /// Forgets the responses of an instance that was replaced.
    pub(super) fn start_over(&mut self) {
        self.unchecked.clear();
    }
}
