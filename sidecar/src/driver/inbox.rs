//! Everything that comes to the driver, each source with a queue and a share of its own.

use std::future::poll_fn;
use std::task::{Context, Poll};

use byzantine_consensus::{Outcome, Request, Sequence};
use byzantine_peers::{PeerEvent, PeerEvents};
use byzantine_proof::ReplicaId;
use byzantine_submission::Submission;
use byzantine_submission::outcalls::OutcallExchange;
use byzantine_submission::reads::ReadInput;
use tokio::sync::mpsc;
use tokio::time::{Instant, timeout_at};

use crate::transfer::{Command, HorizonCommand};

/// What one turn takes from each source, so that a flood from one leaves room for the others.
const PEER_SHARE: usize = 64;
const SUBMISSION_SHARE: usize = 512;
const OUTCOME_SHARE: usize = 64;
const COMMAND_SHARE: usize = 16;
const READ_SHARE: usize = 256;

/// The sources.
pub(crate) struct Inbox {
    /// One queue of events for each peer.
    pub peers: PeerEvents,
    /// Requests of this gateway.
    pub submissions: mpsc::Receiver<Submission>,
    /// What the executor has run.
    pub outcomes: mpsc::Receiver<(Sequence, Vec<Outcome>)>,
    /// What the state transfer wants done.
    pub commands: mpsc::Receiver<Command>,
    /// Gets a message when the gateway begins to drain. Closed when the driver shall finish what it
    /// accepted and stop.
    pub stop: mpsc::Receiver<()>,
}

/// What came since the last turn.
#[derive(Default)]
pub(super) struct Inputs {
    pub(super) peers: Vec<(ReplicaId, PeerEvent)>,
    pub(super) submissions: Vec<Submission>,
    pub(super) outcomes: Vec<(Sequence, Vec<Outcome>)>,
    pub(super) commands: Vec<Command>,
    pub(super) horizon_commands: Vec<HorizonCommand>,
    pub(super) reads: Vec<ReadInput>,
    /// Present if there is news about an outcall, with the records to submit.
    pub(super) records: Option<Vec<Request>>,
    pub(super) drain: bool,
    pub(super) stop: bool,
}

impl Inputs {
    fn is_empty(&self) -> bool {
        let quiet = self.peers.is_empty() && self.submissions.is_empty() && self.reads.is_empty();
        let uncommanded = self.commands.is_empty() && self.horizon_commands.is_empty();
        let waits = self.outcomes.is_empty() && self.records.is_none();
        quiet && uncommanded && waits && !self.drain && !self.stop
    }
}

impl Inbox {
    /// What there is, after waiting until `deadline`, if any, while there is nothing.
    pub(super) async fn wait(
        &mut self,
        deadline: Option<Instant>,
        stopping: bool,
        mut reads: Option<&mut mpsc::Receiver<ReadInput>>,
        mut horizon: Option<&mut mpsc::Receiver<HorizonCommand>>,
        outcalls: Option<&OutcallExchange>,
    ) -> Inputs {
        let mut has_waited = false;
        let some = poll_fn(|context| {
            let mut inputs = self.collect(context, stopping);
            if let Some(reads) = &mut reads {
                inputs.reads = drain(reads, context, READ_SHARE);
            }
            if let Some(commands) = &mut horizon {
                inputs.horizon_commands = drain(commands, context, COMMAND_SHARE);
            }
            inputs.records = outcalls.and_then(|it| it.take_news(context));
            if inputs.is_empty() && deadline.is_some() {
                has_waited = true;
                Poll::Pending
            } else {
                Poll::Ready(inputs)
            }
        });
        // Work is bounded by the shares; tokio's own budget would only split turns.
        let some = tokio::task::coop::unconstrained(some);
        let deadline = deadline.unwrap_or_else(Instant::now);
        let mut inputs = timeout_at(deadline, some).await.unwrap_or_default();
        if !has_waited {
            // The links are read on this thread, and have had no chance yet.
            tokio::task::yield_now().await;
            self.add_frames(&mut inputs.peers);
        }
        inputs
    }

    fn collect(&mut self, context: &mut Context<'_>, stopping: bool) -> Inputs {
        let mut inputs = Inputs::default();
        for (peer, events) in &mut self.peers {
            let taken = drain(events, context, PEER_SHARE);
            inputs
                .peers
                .extend(taken.into_iter().map(|event| (*peer, event)));
        }
        inputs.submissions = drain(&mut self.submissions, context, SUBMISSION_SHARE);
        inputs.outcomes = drain(&mut self.outcomes, context, OUTCOME_SHARE);
        inputs.commands = drain(&mut self.commands, context, COMMAND_SHARE);
        // Told once; afterwards the closed channel would be ready for ever.
        if !stopping && let Poll::Ready(message) = self.stop.poll_recv(context) {
            (inputs.drain, inputs.stop) = (message.is_some(), message.is_none());
        }
        inputs
    }

    /// Adds the events that peers have now, up to their shares.
    fn add_frames(&mut self, taken: &mut Vec<(ReplicaId, PeerEvent)>) {
        for (peer, events) in self.peers.iter_mut().filter(|(_, it)| !it.is_empty()) {
            let has = taken.iter().filter(|(from, _)| from == peer).count();
            let more = std::iter::from_fn(|| Some((*peer, events.try_recv().ok()?)));
            taken.extend(more.take(PEER_SHARE - has));
        }
    }
}

fn drain<T>(queue: &mut mpsc::Receiver<T>, context: &mut Context<'_>, share: usize) -> Vec<T> {
    let mut taken = Vec::new();
    // A closed queue is an empty one: its senders are gone, and the driver goes on without.
    let _ = queue.poll_recv_many(context, &mut taken, share);
    taken
}
