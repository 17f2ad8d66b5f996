//! Runs with outcalls: the apps that ask, their sidecars, and one or two relays.

use std::time::Duration;

use bytes::Bytes;
use byzantine_consensus::limits::VOTE_LIFETIME;
use byzantine_consensus::{
    BatchId, Body, Digest, Event, Execution, Judgement, Outcall, OutcallVote, ReplicaId, Request,
    RequestId, VoteCount,
};

use super::{Happening, World};
use crate::check::Violation;
use crate::check::outcalls::{self as check, OutcallChecks};
use crate::fault::{Fault, Faults};
use crate::outcalls::{next_bytes, outcalls_of, relay_key};
use crate::plan::{MILLISECOND, Plan, SECOND};
use crate::random::Random;

/// What is counted in every run with outcalls.
pub const OUTCALLS: &str = "outcalls";

const RELAY_CRASHED: &str = "relay crashed";
const NO_RELAY: &str = "vote without a relay";
const EXPIRED: &str = "vote expired";
const OVERDUE: &str = "record overdue";
const ASKED_AGAIN: &str = "outcall asked again";
const MUTED: &str = "muted app asked";
const SKIPPED: &str = "calling request lost";
const LEFT_VIEW: &str = "view left within a request";

/// What must occur in those runs.
pub const AROUND_OUTCALLS: [&str; 13] = [
    check::RECORDED,
    check::UNSENT,
    check::UNRECORDED,
    check::MISPLACED,
    check::RESOLVED,
    RELAY_CRASHED,
    NO_RELAY,
    EXPIRED,
    OVERDUE,
    ASKED_AGAIN,
    MUTED,
    SKIPPED,
    LEFT_VIEW,
];

/// The timeout of the upstream, and how much longer a sidecar waits.
const TIMEOUT: u64 = 3 * SECOND;
const MARGIN: u64 = 3 * SECOND;

pub(super) struct Calling {
    random: Random,
    relays: Vec<Relay>,
    /// Whether only liars do harm.
    is_calm: bool,
    /// Whether liars repeat the votes of others at the relays.
    liars_vote: bool,
    pub(super) checks: OutcallChecks,
}

#[derive(Default)]
struct Relay {
    /// With the epoch of its votes.
    count: Option<(u64, VoteCount<Voter>)>,
    /// Which start of its process this is.
    life: u32,
    down_until: u64,
}

/// The app's execution of a calling request.
#[derive(Debug)]
pub(super) struct Attempt {
    batch: BatchId,
    outcomes: Vec<Option<RequestId>>,
    /// The outcall for which it waits.
    asked: Option<OutcallVote>,
    is_muted: bool,
}

#[derive(Debug, Clone, Copy)]
pub(super) struct Voter {
    slot: usize,
    instance: u32,
    outcall: Outcall,
}

#[derive(Debug)]
pub(super) enum Step {
    /// A vote arrives at a relay, from a member of a configuration.
    Vote(usize, (usize, ReplicaId), OutcallVote, Voter),
    Expire(usize),
    /// The upstream has responded to a relay in one of its lives.
    Responded(usize, u32, OutcallVote),
    /// A sidecar gets a record, or learns that none comes.
    Told(Voter, Option<Request>),
    Overdue(Voter),
}

impl Calling {
    pub(super) fn of(plan: &Plan) -> Option<Box<Self>> {
        let mut random = Random::new(plan.options.seed, "calling");
        let harmless = Faults::NONE.with(Fault::Liar).with(Fault::Mutation);
        let is_calm = plan.faults.and(harmless) == plan.faults;
        let relays = if is_calm {
            1
        } else {
            random.pick(&[0, 1, 1, 1, 1, 1, 1, 2])
        };
        plan.has_outcalls.then(|| {
            Box::new(Self {
                relays: (0..relays).map(|_| Relay::default()).collect(),
                is_calm,
                liars_vote: random.chance(700),
                checks: OutcallChecks::default(),
                random,
            })
        })
    }
}

impl World {
    /// Lets the app make the outcalls of its next batch. `None` while it waits for one, and then whether
    /// its answer is lost, because it is muted or has halted.
    pub(super) fn run_outcalls(&mut self, slot: usize) -> Result<Option<bool>, Violation> {
        let batch = self.places[slot].node.executor.next_batch();
        let Some((batch, request)) = batch.and_then(|it| self.calling_request(&it)) else {
            return Ok(Some(false));
        };
        let before = self.places[slot].calling.take();
        let mut attempt = match before.filter(|it| it.batch == batch) {
            Some(attempt) if !self.strikes(3, ASKED_AGAIN) => attempt,
            None if self.strikes(20, SKIPPED) => return Ok(Some(true)),
            _ => Attempt {
                batch,
                outcomes: Vec::new(),
                asked: None,
                is_muted: self.strikes(20, MUTED),
            },
        };
        while attempt.outcomes.len() < outcalls_of(request) {
            let made = attempt.outcomes.iter();
            let outcall = made.fold(Outcall::first(batch), |it, _| it.next());
            let is_closed = attempt.outcomes.last() == Some(&None);
            let known = if is_closed {
                Some(None)
            } else {
                self.outcome(slot, outcall)
            };
            let Some(record) = known else {
                self.ask(slot, &mut attempt, outcall, request);
                self.places[slot].calling = Some(attempt);
                return Ok(None);
            };
            if self.is_correct(slot) {
                self.calling().checks.given(outcall, record)?;
            }
            attempt.outcomes.push(record);
        }
        Ok(Some(attempt.is_muted))
    }

    fn calling(&mut self) -> &mut Calling {
        self.calling.as_mut().expect("the run has outcalls")
    }

    fn calling_request(&self, batch: &Execution) -> Option<(BatchId, RequestId)> {
        self.calling.as_ref()?;
        let outcalls = self.newest().chain.at(batch.sequence.0).outcalls()?;
        let (item, sequence, digest) = (batch.items.first()?, batch.sequence, batch.batch);
        let is_calling = matches!(item.judgement, Judgement::Call(_))
            && outcalls.is_calling(&item.request.method, &item.request.target);
        is_calling.then_some((BatchId { sequence, digest }, item.request_id))
    }

    /// Whether a fault of apps or relays occurs now.
    fn strikes(&mut self, per_mille: u32, name: &'static str) -> bool {
        let is_possible = self.healed_at.is_none() && !self.calling().is_calm;
        let strikes = is_possible && self.calling().random.chance(per_mille);
        if strikes {
            self.trace.count(name);
        }
        strikes
    }

    /// Rule 100: the record of an outcall, if any, once its sequence has started on this machine.
    #[allow(clippy::option_option, reason = "the outer one is about time")]
    fn outcome(&self, slot: usize, outcall: Outcall) -> Option<Option<RequestId>> {
        let (node, sequence) = (&self.places[slot].node, outcall.sequence());
        let calls = if sequence <= node.ledger.last() {
            let settled = self.log.borrow().at(sequence).cloned()?;
            settled.calls(settled.time.into()).map(Into::into)
        } else if sequence <= node.replica()?.standing().committed {
            node.executor.batch_at(sequence)
        } else {
            return None;
        };
        let item = calls.as_ref().and_then(|it| it.items.first());
        let claim = |it: &Request| Some(OutcallVote::claimed_by(it)?.outcall);
        let record = item.filter(|it| claim(&it.request) == Some(outcall));
        Some(record.map(|it| it.request_id))
    }

    /// The app waits for an outcall, and its sidecar votes once it has the permit.
    fn ask(&mut self, slot: usize, attempt: &mut Attempt, outcall: Outcall, request: RequestId) {
        let node = &self.places[slot].node;
        let (machine, instance) = (node.machine, node.instance);
        let (member, is_odd) = (
            (node.configuration(), node.id()),
            node.executor.oddness.is_some(),
        );
        let voter = Voter {
            slot,
            instance,
            outcall,
        };
        if attempt.asked.is_none_or(|it| it.outcall != outcall) {
            let oddness = if is_odd {
                self.calling().random.pick(&[0, 0, 1, 2])
            } else {
                0
            };
            let vote = outcall.vote(next_bytes(request, &attempt.outcomes, oddness));
            attempt.asked = Some(vote);
            self.calling().checks.asked(machine, vote);
            self.step(TIMEOUT + MARGIN, Step::Overdue(voter));
        }
        let permit = &mut self.places[slot].node.permit;
        let permit = permit.take_if(|it| it.outcall() == outcall && !attempt.is_muted);
        if let Some((permit, asked)) = permit.zip(attempt.asked) {
            self.cast(member, permit.vote(asked.request), voter);
        }
    }

    fn cast(&mut self, member: (usize, ReplicaId), vote: OutcallVote, voter: Voter) {
        let state = self.calling();
        let last = state.relays.len().saturating_sub(1);
        let relay = if state.random.chance(100) { last } else { 0 };
        let delay = self.delay();
        self.step(delay, Step::Vote(relay, member, vote, voter));
    }

    /// How long a message between a sidecar and a relay takes.
    fn delay(&mut self) -> u64 {
        let is_late = self.strikes(20, Fault::Tail.name());
        let longest = if is_late { 8 * SECOND } else { 5 * MILLISECOND };
        self.calling().random.between(100, longest)
    }

    fn step(&mut self, delay: u64, step: Step) {
        self.at(delay, Happening::Outcall(Box::new(step)));
    }

    pub(super) fn take_step(&mut self, step: Step) -> Result<(), Violation> {
        self.trace.line(self.now, || format!("-- {step:?}"));
        match step {
            Step::Vote(relay, member, vote, voter) => {
                return self.count_vote(relay, member, vote, voter);
            }
            Step::Expire(relay) => {
                let now = Duration::from_micros(self.now);
                let count = self.calling().relays[relay].count.as_mut();
                for voter in count.map_or_else(Vec::new, |(_, it)| it.expire(now)) {
                    self.trace.count(EXPIRED);
                    self.tell(voter, None);
                }
            }
            Step::Responded(relay, life, vote) => self.record_response(relay, life, vote),
            Step::Told(voter, _) | Step::Overdue(voter)
                if !self.runs(voter.slot, voter.instance) => {}
            Step::Told(voter, Some(record)) => {
                self.input(voter.slot, Event::Submitted(vec![record]));
            }
            Step::Told(voter, None) => drop(self.give_up(voter)),
            Step::Overdue(voter) => {
                if self.give_up(voter) {
                    self.trace.count(OVERDUE);
                }
            }
        }
        Ok(())
    }

    fn give_up(&mut self, Voter { slot, outcall, .. }: Voter) -> bool {
        let place = &mut self.places[slot];
        let asked = place.calling.as_ref().and_then(|it| it.asked);
        let is_waiting = asked.is_some_and(|it| it.outcall == outcall);
        let is_news = is_waiting && place.node.given_up.replace(outcall) != Some(outcall);
        if is_news {
            self.wake_at(slot, self.now);
        }
        is_news
    }

    fn count_vote(
        &mut self,
        relay: usize,
        (configuration, member): (usize, ReplicaId),
        vote: OutcallVote,
        voter: Voter,
    ) -> Result<(), Violation> {
        let (now, own) = (self.now, &self.stages[configuration]);
        let membership = own.chain.current().membership().clone();
        let is_current = membership.epoch() == self.newest().chain.current().membership().epoch();
        self.crash_relay(relay);
        let found = self.calling().relays.get_mut(relay);
        let Some(running) = found.filter(|it| it.down_until <= now && is_current) else {
            self.trace.count(NO_RELAY);
            self.tell(voter, None);
            return Ok(());
        };
        let (epoch, life) = (membership.epoch(), running.life);
        running.count.take_if(|(of, _)| *of != epoch);
        let (_, count) =
            (running.count).get_or_insert_with(|| (epoch, VoteCount::new(&membership)));
        if count.add(member, vote, voter, Duration::from_micros(now)) {
            let state = self.calling.as_mut().expect("the run has outcalls");
            state.checks.sent(vote, &self.checks)?;
            let longest = state.random.pick(&[5, 5, 5, 5, 5, 5, 50, 3000]) * MILLISECOND;
            let takes = state.random.between(100, longest);
            self.step(takes, Step::Responded(relay, life, vote));
        } else {
            let lifetime = u64::try_from(VOTE_LIFETIME.as_micros()).unwrap_or(u64::MAX);
            self.step(lifetime, Step::Expire(relay));
        }
        if !self.is_liar(voter.slot) {
            self.vote_falsely(configuration, vote);
        }
        Ok(())
    }

    /// Liars support every vote of a correct member, however often, and now and then other bytes.
    fn vote_falsely(&mut self, configuration: usize, vote: OutcallVote) {
        for slot in self.plan.liars.clone() {
            let roster = &self.stages[configuration].roster;
            let (member, is_member) = (roster.id_of(slot), roster.slots.contains(&slot));
            if is_member && self.calling().liars_vote && !self.resting {
                let (outcall, instance) = (vote.outcall, self.places[slot].node.instance);
                let is_altered = self.calling().random.chance(100);
                let vote = if is_altered {
                    outcall.vote(Digest::of(b"altered"))
                } else {
                    vote
                };
                self.cast(
                    (configuration, member),
                    vote,
                    Voter {
                        slot,
                        instance,
                        outcall,
                    },
                );
            }
        }
    }

    fn record_response(&mut self, relay: usize, life: u32, vote: OutcallVote) {
        self.crash_relay(relay);
        let outcalls = self
            .newest()
            .chain
            .at(vote.outcall.batch.sequence.0)
            .outcalls();
        let key = relay_key(outcalls.expect("a calling request has them"));
        let state = self.calling();
        let running = Some(&mut state.relays[relay]).filter(|it| it.life == life);
        let Some((_, count)) = running.and_then(|it| it.count.as_mut()) else {
            return;
        };
        let response = Bytes::from(state.random.number().to_string());
        let (voters, record) = (count.finish(vote), vote.record(Body::of(response), key));
        state.checks.signed(record.id(), vote.outcall);
        for voter in voters {
            self.tell(voter, Some(record.clone()));
        }
    }

    /// Now and then a relay forgets everything, and its voters hear nothing.
    fn crash_relay(&mut self, relay: usize) {
        if relay < self.calling().relays.len() && self.strikes(5, RELAY_CRASHED) {
            let (now, state) = (self.now, self.calling());
            let down = state.random.pick(&[0, 0, 100, 2000]) * MILLISECOND;
            let life = state.relays[relay].life + 1;
            state.relays[relay] = Relay {
                count: None,
                life,
                down_until: now + down,
            };
        }
    }

    fn tell(&mut self, voter: Voter, record: Option<Request>) {
        let delay = self.delay();
        self.step(delay, Step::Told(voter, record));
    }

    /// A correct replica leaves a view.
    pub(super) fn note_view_change(&mut self, slot: usize) {
        if self.places[slot].calling.is_some() {
            self.trace.count(LEFT_VIEW);
        }
    }

    pub(super) fn outcalls_are_right(&mut self) -> Result<check::Positions, Violation> {
        let Some(state) = &self.calling else {
            return Ok(check::Positions::default());
        };
        let (log, rules) = (self.log.borrow(), (&self.newest().chain, self.plan.window));
        let found = state.checks.follow(log.sequences(), rules, state.is_calm)?;
        for fate in found.fates.iter().chain(&[OUTCALLS]) {
            self.trace.count(fate);
        }
        Ok(found)
    }
}
