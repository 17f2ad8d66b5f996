//! One correct member's app and disk. It only performs steps: the production [`Differences`] and
//! [`Holdings`] decide on them, and [`Member`] votes for restart points.

mod files;

use std::collections::BTreeMap;
use std::rc::Rc;

use byzantine_consensus::{Execution, Judgement, Outcome, ResultVote, Sequence};
use byzantine_recovery::differences::{Claim, Differences, Event, Holdings};
use byzantine_recovery::directory::{self as machine, Member};
use byzantine_recovery::{PointFinder, RestartPlace};
use files::Snapshot;

use super::comparison::Comparison;
use super::{
    Data, GIVEN_UP, MUTED, OPPOSED, Report, Response, Service, Shown, State, TOLERATED, TURN,
};
use crate::directory::BEGINNING;
use crate::ledger::Ledger;
use crate::world::replica_id;

/// How long a claim or a report counts, in milliseconds.
const LIFETIME: u64 = 5_000;

/// How long an app takes to start at most, in milliseconds.
const START: u64 = 4_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum App {
    Runs,
    /// It is rebuilt by replay at this time.
    Starts(u64),
    /// It has stood at a restart point since this time. True if it says that it does not vote.
    Chooses(u64, bool),
    /// Its replay has differed at this call.
    Halted(u64),
}

#[derive(Debug)]
pub struct Replica {
    number: usize,
    differences: Differences,
    member: Member,
    comparison: Comparison,
    holdings: Holdings,
    app: App,
    data: Data,
    /// The files of the last app that served before a rebuild.
    kept: Data,
    /// Their last call. Until its replay has passed that, a new app has not served.
    kept_until: u64,
    /// The newest first.
    snapshots: Vec<Snapshot>,
    finder: PointFinder,
    last_point: RestartPlace,
    /// The last call that it has passed, whether or not the app runs.
    passed: u64,
    /// The last call of its finished batches, and the last one in its ledger.
    due: u64,
    certified: u64,
    /// The responses that this process has given, or has found in its journal.
    given: BTreeMap<u64, Response>,
    /// Its data after each batch that it started while it abstained, until it votes on that.
    withheld: BTreeMap<Sequence, Data>,
    /// The last write that the present replay must reproduce.
    owed: u64,
    /// Whether a replay has differed since the app served last.
    is_muted: bool,
    has_served: bool,
    /// In milliseconds.
    now: u64,
    /// The latest report of each member, and its time.
    heard: BTreeMap<usize, (Rc<Report>, u64)>,
}

impl Replica {
    pub fn new(service: &Service, number: usize) -> Self {
        Self {
            number,
            differences: Differences::default(),
            member: Member::new(service.order.is_crash_safe, true),
            comparison: Comparison::default(),
            holdings: Holdings::default(),
            app: App::Runs,
            data: Data::default(),
            kept: Data::default(),
            kept_until: 0,
            snapshots: Vec::new(),
            finder: PointFinder::new(service.order.schedule),
            last_point: BEGINNING,
            passed: 0,
            due: 0,
            certified: 0,
            given: BTreeMap::new(),
            withheld: BTreeMap::new(),
            owed: u64::MAX,
            is_muted: false,
            has_served: true,
            now: 0,
            heard: BTreeMap::new(),
        }
    }

    pub const fn data(&self) -> &Data {
        &self.data
    }

    pub const fn differences(&self) -> &Differences {
        &self.differences
    }

    /// Whether its app is being rebuilt by replay, or has halted in that.
    pub const fn is_out(&self) -> bool {
        matches!(self.app, App::Starts(_) | App::Halted(_))
    }

    /// Whether its app will go on by itself.
    pub const fn is_busy(&self) -> bool {
        matches!(self.app, App::Starts(_) | App::Chooses(..))
    }

    /// The members that say that they do not vote.
    pub fn idle_peers(&self) -> impl Iterator<Item = usize> {
        let idle = self.heard.iter().filter(|(_, it)| !it.0.claim.votes);
        idle.map(|(member, _)| *member)
    }

    pub fn hear(&mut self, from: usize, report: Rc<Report>) {
        self.heard.insert(from, (report, self.now));
    }

    pub fn hear_result(&mut self, from: u8, result: &ResultVote) {
        self.comparison.hear(from, result);
    }

    /// The app ends, and is rebuilt by replay.
    pub fn stop_app(&mut self, service: &mut Service) {
        if std::mem::take(&mut self.has_served) {
            (self.kept, self.kept_until) = (self.data.clone(), self.passed);
        }
        self.app = App::Starts(self.now + service.random.below(START));
    }

    /// The process ends. The next one begins with a ledger that has so many calls.
    pub fn crash(&mut self, service: &mut Service, certified: u64) {
        self.stop_app(service);
        *self = Self {
            app: self.app,
            kept: std::mem::take(&mut self.kept),
            kept_until: self.kept_until,
            snapshots: std::mem::take(&mut self.snapshots),
            has_served: false,
            now: self.now,
            ..Self::new(service, self.number)
        };
        self.begin_after(certified);
    }

    /// The next process finds so many calls in its ledger.
    pub fn begin_after(&mut self, certified: u64) {
        (self.due, self.certified) = (certified, certified);
        self.differences = Differences::default();
        self.differences.observe(Event::Inherited(certified));
    }

    /// Goes on with a batch, and returns whether it has passed all of it.
    pub fn run(&mut self, service: &mut Service, batch: &Execution, ledger: &Ledger) -> bool {
        let calls = service.note_batch(batch);
        self.review(service, ledger);
        let Some(last) = calls.clone().last() else {
            return true;
        };
        let is_live = batch.recorded.is_none() && batch.sequence > ledger.last();
        self.due = self.due.max(calls.start - 1);
        if let Some(recorded) = &batch.recorded {
            self.recall(batch, recorded);
            self.due = self.due.max(last);
        } else if is_live && !batch.abstains {
            self.differences.observe(Event::Live(calls.start));
        }
        let is_done = self.advance(service, last);
        if is_done {
            self.due = self.due.max(last);
            if is_live && self.given.range(calls).next().is_some() {
                self.differences.observe(Event::Voted(last));
                if self.app == App::Runs && batch.abstains {
                    self.withheld.insert(batch.sequence, self.data.clone());
                } else if self.app == App::Runs {
                    service.note(service.values.stays_true(self.number, &self.data));
                }
            }
        }
        is_done
    }

    /// Its response to a call of a batch that it has passed, unless that is lost.
    pub fn response(&self, call: u64) -> Option<Response> {
        self.given.get(&call).copied()
    }

    /// These are its outcomes of a batch.
    pub fn ran(&mut self, batch: &Execution, outcomes: &[Outcome]) {
        self.comparison.ran(batch, outcomes);
    }

    /// Its RESULT for a sequence has left.
    pub fn voted(&mut self, service: &mut Service, sequence: Sequence) {
        if let Some(data) = self.withheld.remove(&sequence) {
            service.note(service.values.stays_true(self.number, &data));
        }
        for call in self.comparison.calls(sequence) {
            if let Some(shown) = self.response(call).flatten() {
                service.values.voted(self.number, call, shown);
            }
        }
    }

    /// One round of its tasks. `time` is its estimate of the agreed time, at the pace of `now`.
    pub fn tend(
        &mut self,
        service: &mut Service,
        ledger: &Ledger,
        (now, time): (u64, u64),
    ) -> Report {
        self.now = now;
        self.heard.retain(|_, (_, at)| now < *at + LIFETIME);
        self.review(service, ledger);
        let seat = (service.seat(self.number), &self.peers()[..]);
        if service.plan.state == State::Directory {
            self.count_holders(service);
            self.fetch_for_muted_app(service);
        } else if self.app == App::Runs && self.differences.take_turn(seat, now, time) {
            service.repairs(self.number, TURN);
            self.stop_app(service);
        }
        self.advance(service, self.due);
        let mut report = Report::default();
        report.claim.votes = matches!(self.app, App::Runs | App::Chooses(_, false));
        if !report.claim.votes {
            service.idle.insert(self.number);
        }
        report.claim.wants_turn = service.plan.state == State::Memory
            && self.differences.ask_for_turn(report.claim.votes, now);
        report.holdings = self.own_holdings().collect();
        report
    }

    fn peers(&self) -> Vec<(u8, Claim)> {
        let claims = self.heard.iter();
        let claims = claims.map(|(id, it)| (replica_id(*id).0, it.0.claim.clone()));
        claims.collect()
    }

    fn recall(&mut self, batch: &Execution, recorded: &[Outcome]) {
        for (item, outcome) in batch.items.iter().zip(recorded) {
            if let (Judgement::Call(call), Some(answer)) = (item.judgement, outcome) {
                self.given.insert(call, Shown::of(answer));
            }
        }
    }

    /// Rule 89.
    fn review(&mut self, service: &mut Service, ledger: &Ledger) {
        if service.plan.state == State::None {
            return;
        }
        self.certified = ledger.calls_up_to(ledger.last());
        let was_opposed = self.differences.opposed().is_some();
        for event in self.comparison.events(ledger, service.quorums.0) {
            self.differences.observe(event);
            if let Event::Outvoted(call) = event
                && service.call(call).is_write
                && self.differences.has_inherited(call)
                && !self.is_out()
            {
                service.repairs(self.number, GIVEN_UP);
                self.discard_uncertified();
                self.stop_app(service);
            }
        }
        if !was_opposed && self.differences.opposed().is_some() {
            service.repairs(self.number, OPPOSED);
        }
    }

    /// Passes the calls up to this one, and their restart points. False if it must wait.
    fn advance(&mut self, service: &mut Service, last: u64) -> bool {
        loop {
            let app = self.app;
            match app {
                App::Starts(at) if self.now < at => return false,
                App::Starts(_) => self.rebuild(service),
                App::Chooses(since, _) if !self.choose(service, since) => return false,
                _ => {}
            }
            // The member votes on a batch before it passes a point at the end of that.
            if self.passed >= last && last > self.due {
                break;
            }
            let next = Some(self.passed + 1).filter(|it| *it <= last);
            if service.plan.state == State::Directory && self.pass_point(service, next) {
                continue;
            }
            let Some(next) = next else { break };
            self.passed = next;
            if self.app == App::Runs {
                self.execute(service, next);
            }
        }
        if self.app == App::Runs && self.passed >= self.kept_until {
            (self.has_served, self.is_muted) = (true, false);
        }
        true
    }

    fn rebuild(&mut self, service: &mut Service) {
        self.owed = if self.is_muted && service.plan.state == State::Directory {
            self.differences.owed()
        } else {
            u64::MAX
        };
        self.member.observe(machine::Event::Resumed);
        self.restore(service);
        service.values.replayed(self.number, &self.data);
        if service.plan.state == State::None {
            self.passed = self.due;
        }
    }

    fn execute(&mut self, service: &mut Service, ordinal: u64) {
        let (call, plan) = (service.call(ordinal), &service.plan);
        let is_replay = ordinal <= self.due || self.given.contains_key(&ordinal);
        if !call.is_write && !is_replay && service.random.chance(plan.skips_per_mille) {
            return;
        }
        let (toss, has_readers) = (
            plan.coin.toss(&mut service.random),
            plan.skips_per_mille > 0,
        );
        let response = (call.page).and_then(|it| self.data.execute(it, ordinal, toss));
        if !is_replay {
            if self.differences.has_inherited(ordinal) {
                service.values.caught_up(self.number, &self.data);
            }
            self.given.insert(ordinal, response);
            if let Some(shown) = response.filter(|_| !call.is_write) {
                service.values.read(self.number, ordinal, shown);
            }
            return;
        }
        if has_readers && !call.is_write {
            return self.differences.observe(Event::Missed(ordinal));
        }
        let expected = if ordinal <= self.certified {
            call.certified
        } else {
            self.response(ordinal)
        };
        if expected.is_some_and(|it| it != response) {
            self.differ(service, ordinal);
        }
        if self.app == App::Runs {
            service.values.replayed(self.number, &self.data);
        }
    }

    /// Rule 92: a replayed call has given another response.
    fn differ(&mut self, service: &mut Service, ordinal: u64) {
        let is_write = service.call(ordinal).is_write;
        if ordinal > self.owed {
            service
                .events
                .extend(is_write.then_some((self.number, TOLERATED)));
            return self.differences.observe(Event::Outvoted(ordinal));
        }
        self.differences.observe(Event::Missed(ordinal));
        if is_write {
            service.repairs(self.number, MUTED);
            self.discard_uncertified();
            (self.app, self.is_muted) = (App::Halted(ordinal), true);
            self.member.observe(machine::Event::Halted(ordinal));
        }
    }
}
