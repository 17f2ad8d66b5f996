//! The replica: the only owner of more than one machine.
//!
//! This file has the turn, the journal and what a replica tells of itself. `receive` brings events
//! to the machines, and `advance` does what they made possible.

mod advance;
mod calling;
mod reading;
mod receive;
mod scheduling;
mod tentative;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use crate::answers::Answers;
use crate::batches::Batches;
use crate::limits::WINDOW;
use crate::lull::Lull;
use crate::order::Order;
use crate::pace::Pace;
use crate::peers::Peers;
use crate::permits::Permits;
use crate::reads::Reads;
use crate::repair::Repair;
use crate::requests::Requests;
use crate::state::State;
use crate::succession::Succession;
use crate::ticks::Ticks;
use crate::timeouts::Timeouts;
use crate::timestamps::Timestamps;
use crate::views::Views;
use crate::{
    Abstention, Approvals, Authority, BatchId, Blob, Config, Context, Demands, Ending, Event,
    Follower, Members, Outcall, Prepared, Record, Recovered, Sequence, Standing, Status, Statuses,
    Stopped, Time, UnixMillis, World,
};

/// One member of the group. All methods are synchronous and deterministic.
pub struct Replica {
    cx: Context,

    // The way of a request.
    requests: Requests,
    batches: Batches,
    timestamps: Timestamps,
    order: Order,
    state: State,
    answers: Answers,
    /// The last batch that was considered for tentative execution.
    tentative: Option<BatchId>,
    reads: Reads,
    lull: Lull,
    ticks: Ticks,
    permits: Permits,
    /// The outcall that the log awaits, if the sidecar has given it up.
    given_up: Option<Outcall>,

    // Leaving a primary.
    views: Views,
    timeouts: Timeouts,
    pace: Pace,
    peers: Peers,

    // What was lost, or went wrong.
    repair: Repair,
    follower: Follower,
    abstention: Option<Abstention>,

    // Leaving a configuration.
    succession: Succession,
}

impl Replica {
    /// A replica of configuration 0, as its ledger and its journal left it. Its first turn is due at
    /// once.
    pub fn new(config: Config, keys: Arc<dyn Authority>, recovered: Recovered, now: Time) -> Self {
        let members = Members::new(&config.membership, keys);
        Self::among(config, members, recovered, now)
    }

    /// Like `new`, for any configuration. The journal must be that configuration's own, and the
    /// ledger must not end with its RECONFIGURE; see [`Ending::of`]. A replica whose number is not
    /// a member's is a guest: it follows the log and has no vote.
    pub fn among(config: Config, members: Members, recovered: Recovered, now: Time) -> Self {
        assert!((2..=WINDOW).contains(&config.window), "no such window");
        let mut replica = Self {
            cx: Context::new(config, members, now),
            requests: Requests::default(),
            batches: Batches::default(),
            timestamps: Timestamps::default(),
            order: Order::default(),
            state: State::new(&recovered.ledger),
            follower: Follower::new(&recovered.ledger),
            answers: Answers::default(),
            tentative: None,
            reads: Reads::default(),
            lull: Lull::new(recovered.ledger.sequence, now.monotonic),
            ticks: Ticks::default(),
            permits: Permits::default(),
            given_up: None,
            views: Views::default(),
            timeouts: Timeouts::default(),
            pace: Pace::default(),
            peers: Peers::default(),
            repair: Repair::default(),
            abstention: None,
            succession: Succession::default(),
        };
        replica.recover(recovered);
        replica
    }

    /// Rule 65: for a ledger that began at an anchor, and so lacks the keys before it. The replica
    /// judges no batch until the agreed time is past `expiry`, and only follows certified entries.
    #[must_use]
    pub const fn judging_after(mut self, expiry: Option<UnixMillis>) -> Self {
        self.state.lack_keys_until(expiry);
        self
    }

    /// Rule 6: for an app that runs adjacent reads at once. As the primary, the replica puts the GET
    /// and HEAD requests of each batch before the others.
    #[must_use]
    pub const fn putting_reads_first(mut self, is_on: bool) -> Self {
        self.requests.put_reads_first(is_on);
        self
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
        self.advance_reads();
        self.cx.out.flush(world)?;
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
    fn recover(&mut self, Recovered { ledger, records }: Recovered) {
        self.cx.certified = ledger.sequence;
        self.answers.move_log(ledger);
        self.demand(Demands::initial(&self.cx.members));
        // The ledger may be ahead of the journal, which then cannot rebuild it any more.
        self.cx.out.write(Record::Base(self.cx.certified));
        let mut journal = Follower::new(self.answers.log());
        for certified in records.iter().filter_map(|it| journal.restore(it)) {
            self.follow(&certified, true);
            self.keep(certified);
        }
        for record in records {
            if record.sequence().is_none_or(|at| at > self.cx.certified) {
                self.restore(record);
            }
        }
        let committed = self.order.proofs().map(|it| it.vote.batch());
        self.permits = Permits::barring(committed.chain(self.cx.members.carried()));
        self.cx.votes = self.has_vote();
        self.views.journal(&self.cx);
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
            Record::Batch(batch, bodies) => self.batches.restore(&batch, &bodies),
            Record::Prepared(proof) => self.order.restore_proof(&self.cx, proof),
            Record::Committed(id) => self.order.restore_committed(id),
            Record::Abstaining(abstention) => self.abstention = abstention,
            other => self.answers.restore(&self.cx, other),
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
        let must = |what, holds| if holds { Ok(()) } else { Err(what) };
        let (log, voting) = (self.answers.log(), self.has_vote());
        let in_window = |at| cx.in_window(at) == Ok(true);
        let committed = |at| self.order.committed(at).is_some();
        let whole = |proof: Prepared| self.batches.whole(&proof.vote.batch()).is_some();
        must("the machines are in one view", cx.view == self.views.view())?;
        must("the window follows the log", cx.certified == log.sequence)?;
        must("a replica that abstains has no vote", cx.votes == voting)?;
        must("what is certified is settled", cx.certified <= settled)?;
        must("what is settled has started", settled <= started)?;
        must("only committed batches run", run.all(committed))?;
        must("votes lie in the window", kept.all(in_window))?;
        must("a COMMIT has its batch", self.order.proofs().all(whole))?;
        must("each source keeps to its share", self.requests.is_bounded())?;
        must("a turn leaves nothing that is due", cx.wake() > cx.now())
    }

    fn has_vote(&self) -> bool {
        self.abstention.is_none() && self.cx.is_member()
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
        let checkpoint = self.answers.log().checkpoint.as_ref();
        Standing {
            view: self.cx.view,
            changing: self.views.is_changing(),
            sits_out: self.views.sits_out(),
            primary: self.cx.primary(),
            committed: self.state.started(),
            executed: self.state.executed(),
            certified: self.cx.certified,
            root: checkpoint.map(|it| it.certificate.root),
            ordinal: self.state.calls(),
            time: self.state.time(),
            waiting: self.requests.len(),
            abstention: self.abstention,
        }
    }

    /// Who approves a successor now.
    pub fn approvals(&self) -> Approvals {
        self.succession.approvals(&self.cx)
    }

    /// Rule 39: the end of this configuration, once it is certified. The world then makes the ledger
    /// durable, stores the proof, discards the journal, and makes a replica of the next one.
    pub const fn ending(&self) -> Option<&Ending> {
        self.succession.ending()
    }

    /// What each other member last said of itself.
    pub const fn peers(&self) -> &Statuses {
        self.peers.statuses()
    }

    /// The long bodies that it needs and that the ledger may not name.
    pub fn blobs(&self) -> BTreeSet<Blob> {
        let requests = self.requests.blobs().chain(self.batches.blobs());
        let answers = self.answers.blobs().chain(self.follower.blobs());
        requests.chain(answers).collect()
    }
}
