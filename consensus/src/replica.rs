//! The replica: the only owner of more than one machine.
//!
//! This file has the turn, the journal and what a replica tells of itself. `receive` brings events
//! to the machines, and `advance` does what they made possible.

mod advance;
mod receive;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use crate::answers::Answers;
use crate::batches::Batches;
use crate::context::Context;
use crate::limits::WINDOW;
use crate::order::Order;
use crate::outbox::Outbox;
use crate::pace::Pace;
use crate::peers::Peers;
use crate::repair::Repair;
use crate::requests::Requests;
use crate::state::State;
use crate::timeouts::Timeouts;
use crate::views::Views;
use crate::{
    Abstention, Authority, Blob, Certified, Config, Event, Follower, Members, Record, Recovered,
    ReplicaId, Sequence, Standing, Status, Stopped, Time, View, World,
};

/// One member of the group. All methods are synchronous and deterministic.
pub struct Replica {
    cx: Context,
    out: Outbox,

    // The way of a request.
    requests: Requests,
    batches: Batches,
    order: Order,
    state: State,
    answers: Answers,

    // Leaving a primary.
    views: Views,
    timeouts: Timeouts,
    pace: Pace,
    peers: Peers,

    // What was lost.
    repair: Repair,
    follower: Follower,
    abstention: Option<Abstention>,
}

impl Replica {
    /// A replica as its ledger and its journal left it. Its first turn is due at once.
    pub fn new(
        config: Config,
        authority: Arc<dyn Authority>,
        recovered: Recovered,
        now: Time,
    ) -> Self {
        assert!(
            (2..=WINDOW).contains(&config.window),
            "a window has 2 to 32 sequences"
        );
        let members = Members::new(config.membership.clone(), authority);
        let mut replica = Self {
            cx: Context::new(config, members, now),
            out: Outbox::default(),
            requests: Requests::default(),
            batches: Batches::default(),
            order: Order::new(),
            state: State::new(&recovered.ledger),
            follower: Follower::new(&recovered.ledger),
            answers: Answers::new(recovered.ledger),
            views: Views::default(),
            timeouts: Timeouts::default(),
            pace: Pace::default(),
            peers: Peers::default(),
            repair: Repair::default(),
            abstention: None,
        };
        replica.recover(recovered.records);
        replica
    }

    /// Handles `events`, and does all that is possible or due at `now`, with one sync at most.
    ///
    /// # Errors
    /// [`Stopped`] when a call of the world failed.
    pub fn turn(
        &mut self,
        now: Time,
        events: Vec<Event>,
        world: &mut dyn World,
    ) -> Result<(), Stopped> {
        self.cx.begin_turn(now);
        let (certified, renew) = (self.cx.certified, events.contains(&Event::Renew));
        for event in events {
            self.handle(event, world)?;
        }
        self.advance(world)?;
        self.out.flush(world)?;
        if self.cx.certified > certified {
            self.state.forget(self.cx.certified);
        }
        if renew {
            world.renew(self.base())?;
        }
        Ok(())
    }

    /// When the next turn is due if nothing happens, on the monotonic clock.
    pub fn wake(&self) -> Duration {
        self.cx.wake()
    }

    /// Rule 30: reads the journal: first what is certified above the ledger, then the window.
    fn recover(&mut self, mut records: Vec<Record>) {
        self.cx.certified = self.answers.log().sequence;
        // The ledger may be ahead of the journal, which then cannot rebuild it any more.
        self.out.write(Record::Base(self.cx.certified));
        for certified in Certified::from_journal(self.answers.log(), &mut records) {
            self.follow(&certified, true);
            self.keep(certified);
        }
        for record in records {
            if record.sequence().is_none_or(|at| at > self.cx.certified) {
                self.restore(record);
            }
        }
        self.cx.votes = self.abstention.is_none();
        self.views.journal(&mut self.out);
    }

    fn restore(&mut self, record: Record) {
        match record {
            Record::View(ended) => {
                self.views.restore(ended);
                if self.views.view() > self.cx.view {
                    self.cx.view = self.views.view();
                    self.order.leave_view();
                }
            }
            Record::Batch(batch, bodies) => self.batches.restore(batch, &bodies),
            Record::Prepared(proof) => self.order.restore_proof(&self.cx, proof, &mut self.out),
            Record::Committed(id) => self.order.restore_committed(id),
            Record::Abstaining(abstention) => self.abstention = abstention,
            other => self.answers.restore(&self.cx, other, &mut self.out),
        }
    }

    /// Rule 30: the shortest journal from which this replica starts again, given its whole ledger.
    /// It is complete after any turn, and not before the first.
    pub fn base(&self) -> Vec<Record> {
        let mut base = vec![Record::Base(self.cx.certified), self.views.record()];
        base.extend(self.abstention.map(|it| Record::Abstaining(Some(it))));
        base.extend(self.batches.records());
        base.extend(self.order.records());
        base.extend(self.answers.records(&self.cx));
        base
    }

    /// Checks what must hold between the machines after a turn.
    ///
    /// # Errors
    /// What does not.
    pub fn check(&self) -> Result<(), &'static str> {
        let (cx, started, settled) = (&self.cx, self.state.started(), self.answers.settled());
        let mut kept = self.order.sequences().chain(self.answers.sequences());
        let mut run = (cx.certified.next().0..=started.0).map(Sequence);
        let invariants = [
            (cx.view == self.views.view(), "the machines are in one view"),
            (
                cx.certified == self.answers.log().sequence,
                "the window begins at the log's end",
            ),
            (
                cx.votes == self.abstention.is_none(),
                "a replica that abstains has no vote",
            ),
            (
                cx.certified <= settled && settled <= started,
                "certified ≤ settled ≤ started",
            ),
            (
                run.all(|at| self.order.committed(at).is_some()),
                "only committed batches run",
            ),
            (
                kept.all(|at| at > cx.certified && at <= cx.last()),
                "votes lie in the window",
            ),
            (
                self.order
                    .proofs()
                    .all(|it| self.batches.whole(&it.vote.batch()).is_some()),
                "a COMMIT has its batch",
            ),
            (
                self.requests.is_bounded(),
                "no source has more than its share",
            ),
            (
                cx.wake() > cx.now.monotonic,
                "a turn leaves nothing that is due",
            ),
        ];
        invariants
            .iter()
            .find(|(holds, _)| !holds)
            .map_or(Ok(()), |(_, what)| Err(*what))
    }

    /// Rules 7 and 29: whether this replica may send NEW-VIEW, PRE-PREPARE and PREPARE.
    const fn takes_part(&self) -> bool {
        self.cx.votes && !self.views.sits_out()
    }

    fn status(&self) -> Status {
        Status {
            view: self.cx.view,
            changing: self.views.is_changing(),
            sits_out: self.views.sits_out(),
            // A process that sits out may have sent SUSPECT in its life before.
            suspects: self.views.suspects() || self.views.sits_out(),
            closed: self.order.closed(&self.cx),
            committed: self.state.started().max(self.answers.attested()),
            executed: self.state.executed(),
            certified: self.cx.certified,
            awaits: self.abstention.map(Abstention::awaits),
        }
    }

    /// Where this replica stands.
    pub fn standing(&self) -> Standing {
        let tree = &self.answers.log().frontier;
        Standing {
            view: self.cx.view,
            changing: self.views.is_changing(),
            sits_out: self.views.sits_out(),
            primary: self.cx.primary(),
            committed: self.state.started(),
            executed: self.state.executed(),
            settled: self.answers.settled(),
            certified: self.cx.certified,
            size: tree.size(),
            root: tree.root(),
            time: self.state.time(),
            ordinal: self.state.calls(),
            waiting: self.requests.len(),
            abstention: self.abstention,
        }
    }

    /// The view that it is in, or left for.
    pub const fn view(&self) -> View {
        self.cx.view
    }

    /// All up to here is certified.
    pub const fn certified(&self) -> Sequence {
        self.cx.certified
    }

    /// All up to here is committed, and was given to the app.
    pub const fn committed(&self) -> Sequence {
        self.state.started()
    }

    /// Whether it waits for a view, for its app, or for the answer to a request.
    pub fn is_waiting(&self) -> bool {
        let done = self.state.executed().min(self.cx.certified);
        self.views.is_changing() || self.requests.len() > 0 || done < self.state.started()
    }

    /// What each other member last said of itself.
    pub const fn peers(&self) -> &BTreeMap<ReplicaId, Status> {
        self.peers.statuses()
    }

    /// The members, with this replica's keys.
    pub const fn members(&self) -> &Members {
        &self.cx.members
    }

    /// The long bodies that it needs and that the ledger may not name.
    pub fn blobs(&self) -> BTreeSet<Blob> {
        let requests = self.requests.blobs().chain(self.batches.blobs());
        requests
            .chain(self.answers.blobs())
            .chain(self.follower.blobs())
            .collect()
    }
}
