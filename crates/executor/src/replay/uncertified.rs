//! What a replay of a write is compared with while the write has no certificate here.
//!
//! Its client may have one already, or get one from votes that the replicas gave before they crashed.
//! So the replay must repeat this replica's own response. If there is none, the replayed response is
//! kept until the certificate arrives.

use std::collections::{BTreeMap, VecDeque};

use byzantine_consensus::{Answer, Execution, Outcome, Sequence};

use super::check::{Expected, is_write};
use crate::app::caller::OrderedCall;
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

    /// The response that the replay of an uncertified write must repeat. If this replica has given none,
    /// or a 5xx, the `replayed` one is kept.
    pub(super) fn must_repeat(
        &mut self,
        call: OrderedCall<'_>,
        replayed: &Answer,
    ) -> Option<Answer> {
        if call.batch.recorded.is_some() || !is_write(call.item) {
            return None;
        }
        let found = (self.given).binary_search_by_key(&call.ordinal, |given| given.1);
        let given = found.ok().map(|index| self.given[index].2.clone());
        let is_success = |given: &Answer| {
            Expected::of_answer(call.item, given).is_some_and(|it| !it.is_failure())
        };
        let given = given.filter(is_success);
        if given.is_none() {
            let unchecked = (call.batch.sequence, replayed.clone());
            self.unchecked.insert(call.ordinal, unchecked);
        }
        given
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
