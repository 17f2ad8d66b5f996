//! Rules 81 and 82: a faulty member causes at most one point for each interval, and none for an app
//! that is not crash-safe.
//!
//! It sends every vote to the production [`PointVoter`] of the correct members, whose clocks and progress
//! are arbitrary. It keeps all that they sign, and orders any of it at any time with a vote of its own.
//! The production [`PointFinder`] judges the request.

use byzantine_consensus::{Sequence, UnixMillis};
use byzantine_recovery::{
    LastPoint, PointFinder, PointRequest, PointVote, PointVoter, REPAIR_INTERVAL_MS,
    RestartSchedule,
};

use crate::search::Model;
use crate::{breaks, holds};

const WEAK_QUORUM: usize = 2;
/// Time passes in steps of half an interval.
const HALF: u64 = REPAIR_INTERVAL_MS / 2;
const LAST_TIME: u8 = 4;
/// Votes name a call below this one. The last of them lies beyond every log.
const CALLS: u8 = 8;

const TOO_SOON: &str = "a point that no administrator wants follows another within the interval";
const NOT_CRASH_SAFE: &str =
    "an app that is not crash-safe gets a point that no administrator wants";

#[cfg_attr(test, test)]
pub(crate) fn small() {
    hold(3);
    for (clause, is_crash_safe, promise) in [
        (Clause::WeakQuorum, false, NOT_CRASH_SAFE),
        (Clause::CrashSafe, false, NOT_CRASH_SAFE),
        (Clause::Interval, true, TOO_SOON),
        (Clause::NoFutureCall, false, NOT_CRASH_SAFE),
    ] {
        let model = PointVotes {
            calls: 4,
            is_crash_safe,
            without: Some(clause),
        };
        breaks(&model, promise);
    }
}

pub(crate) fn large() {
    hold(6);
}

fn hold(calls: u8) {
    for is_crash_safe in [false, true] {
        holds(&PointVotes {
            calls,
            is_crash_safe,
            without: None,
        });
    }
}

#[derive(Debug)]
struct PointVotes {
    calls: u8,
    is_crash_safe: bool,
    without: Option<Clause>,
}

#[derive(Debug, Clone, Copy, PartialEq)]
enum Clause {
    /// A point needs the votes of f+1 members.
    WeakQuorum,
    /// A sidecar votes for a point by itself only if the app is crash-safe.
    CrashSafe,
    /// The agreed time limits such votes, and not only the clock of the member that signs one.
    Interval,
    /// A vote for a call after its request does not count.
    NoFutureCall,
}

#[derive(Clone, Copy, Default, PartialEq, Eq, Hash)]
struct State {
    calls: u8,
    time: u8,
    last_app_call: u8,
    /// Its call and its time.
    last_point: (u8, u8),
    /// The call that an administrator has asked for, once, and whether that has caused its point.
    demanded: Option<u8>,
    is_demand_used: bool,
    /// A bit for each vote that a correct member has signed.
    signed: u32,
    broken: Option<&'static str>,
}

#[derive(Debug, Clone, Copy)]
enum Step {
    Call,
    Wait,
    ScheduledPoint,
    Demand(u8),
    /// The faulty member orders its own vote, and the one that has this bit.
    Request(Option<u8>),
}

impl Model for PointVotes {
    type State = State;
    type Step = Step;

    fn start(&self) -> State {
        State::default()
    }

    fn steps(&self) -> Vec<Step> {
        let plain = [Step::Call, Step::Wait, Step::ScheduledPoint];
        let requests = (0..2 * CALLS).map(Some).chain([None]).map(Step::Request);
        let demands = (0..CALLS).map(Step::Demand);
        plain.into_iter().chain(demands).chain(requests).collect()
    }

    fn after(&self, mut state: State, step: Step) -> Option<State> {
        let has_room = state.calls < self.calls;
        match step {
            Step::Call if has_room => {
                state.calls += 1;
                state.last_app_call = state.calls;
            }
            Step::Wait if state.time < LAST_TIME => state.time += 1,
            Step::ScheduledPoint if state.calls > state.last_point.0 => {
                state.last_point = (state.calls, state.time);
            }
            Step::Demand(call) if state.demanded.is_none() => state.demanded = Some(call),
            Step::Request(bit) if has_room && bit.is_none_or(|it| state.signed >> it & 1 == 1) => {
                self.request(&mut state, bit);
            }
            _ => return None,
        }
        state.signed |= self.signable(&state);
        Some(state)
    }

    fn canonical(&self, state: State) -> State {
        state
    }

    fn broken(&self, state: &State) -> Option<&'static str> {
        state.broken
    }
}

impl PointVotes {
    fn request(&self, state: &mut State, bit: Option<u8>) {
        state.calls += 1;
        let own = PointVote::demand(u64::from(state.calls));
        let votes = bit.map(vote).into_iter().chain([own]).collect::<Vec<_>>();
        if !self.makes_point(state, votes) {
            return;
        }
        let is_demanded = bit.is_some_and(|it| Some(it) == state.demanded);
        let (previous, since) = state.last_point;
        if is_demanded && !state.is_demand_used {
            state.is_demand_used = true;
        } else if !self.is_crash_safe {
            state.broken = Some(NOT_CRASH_SAFE);
        } else if previous > 0 && state.time < since + 2 {
            state.broken = Some(TOO_SOON);
        }
        state.last_point = (state.calls, state.time);
    }

    /// Whether the last call, which carries these votes, is followed by a point.
    fn makes_point(&self, state: &State, votes: Vec<PointVote>) -> bool {
        let weak_quorum = WEAK_QUORUM - usize::from(!self.has(Clause::WeakQuorum));
        let (last, time) = (state.last_point(), u64::from(state.time) * HALF);
        if !self.has(Clause::NoFutureCall) {
            return last.yields_to(&votes, weak_quorum, time);
        }
        let mut finder = PointFinder::new(RestartSchedule::new(1000, None, 0));
        finder.count_from(last);
        let (calls, request) = (
            u64::from(state.calls),
            PointRequest::Votes(votes, weak_quorum),
        );
        finder.observe((Sequence(1), UnixMillis(time), 1..calls + 1), |call| {
            let is_for_app = call == u64::from(state.last_app_call);
            let other = (!is_for_app).then_some(PointRequest::Nothing);
            (call == calls).then(|| request.clone()).or(other)
        });
        finder.point().is_some()
    }

    /// All that a correct member may sign now. What a lagging one signs, it could have signed before.
    fn signable(&self, state: &State) -> u32 {
        let mut voter = PointVoter {
            last_point: state.last_point(),
            last_call: u64::from(state.last_app_call),
            is_crash_safe: self.is_crash_safe || !self.has(Clause::CrashSafe),
            ..PointVoter::default()
        };
        let heard = (0..2 * CALLS).map(vote).collect::<Vec<_>>();
        let mut signed = 0;
        for demanded in [None, state.demanded.map(u64::from)] {
            for differs_at in (1..=voter.last_call).map(Some).chain([None]) {
                (voter.demanded, voter.differs_at) = (demanded, differs_at);
                voter.is_serving = differs_at.is_none();
                let mut own = voter.vote(&heard, u64::MAX);
                if !self.has(Clause::Interval) {
                    own = own.map(|it| PointVote::demand(it.covering()));
                }
                let bit = heard.iter().position(|it| Some(*it) == own);
                signed |= bit.map_or(0, |it| 1 << it);
            }
        }
        signed
    }

    fn has(&self, clause: Clause) -> bool {
        self.without != Some(clause)
    }
}

impl State {
    fn last_point(&self) -> LastPoint {
        let (call, time) = self.last_point;
        LastPoint::new(u64::from(call), u64::from(time) * HALF)
    }
}

/// The demands have the low bits, and the repairs the high ones.
fn vote(bit: u8) -> PointVote {
    if bit < CALLS {
        PointVote::demand(u64::from(bit))
    } else {
        PointVote::repair(u64::from(bit - CALLS))
    }
}
