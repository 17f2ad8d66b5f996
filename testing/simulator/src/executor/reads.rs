//! Unordered reads on the app: between batches, each after exactly the calls that it names.

use byzantine_consensus::{Answer, Event, Place, ReadCall, Request};
use byzantine_proof::LeafKind;

use super::{Answers, Executor, sealed};
use crate::app::{Bank, Operation, UNKNOWN};

impl Answers {
    /// What a bank answers to an unordered read.
    pub fn read(&self, bank: &Bank, place: Place, request: &Request) -> Answer {
        let mut balances = bank.balances;
        let value = Operation::of(request).map(|it| it.apply(&mut balances));
        let content = value.as_deref().unwrap_or(UNKNOWN);
        sealed(&self.membership, place, request, LeafKind::App, content)
    }
}

impl Executor {
    /// Ends the reads for which no waiting batch brings the app further. Only the service's version
    /// `serves` any.
    pub fn run_reads(&mut self, serves: bool) -> Vec<Event> {
        let is_ready = serves && self.is_usable();
        let (bank, answers, idle) = (
            &self.bank,
            &self.answers,
            self.queue.is_empty() || self.rebuild.is_waiting,
        );
        let due = self
            .reads
            .extract_if(.., |it| idle || it.calls <= bank.applied);
        let run = |it: ReadCall| {
            let exact = is_ready && it.calls == bank.applied;
            Event::WasRead(
                it.ticket,
                exact.then(|| answers.read(bank, it.place, &it.request)),
            )
        };
        due.map(run).collect()
    }
}
