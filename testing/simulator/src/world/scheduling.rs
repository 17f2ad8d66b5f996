//! What a run with schedules needs within its few seconds: clocks jump to the moments at which
//! ticks begin or cease to be due, and clients imitate ticks. In the end every due tick must run.

use byzantine_consensus::{Event, Request};
use byzantine_proof::{SCHEDULE_HEADER, Schedule, Tick};

use super::World;
use crate::check::Violation;
use crate::node::wall_clock;
use crate::plan::{MILLISECOND, Plan};
use crate::random::Random;
use crate::schedules::{latest, period};

/// What is counted in every run with schedules.
pub const TICKS: &str = "ticks";

const IMITATED: &str = "tick imitated";
const AWAITED: &str = "tick awaited";
const IN_CHAOS: &str = "tick due in chaos";

/// What must occur in those runs.
pub const AROUND_TICKS: [&str; 7] = [
    crate::check::ticks::RAN,
    crate::check::ticks::REPEATED,
    crate::check::ticks::EARLY,
    crate::check::ticks::LATE,
    IMITATED,
    AWAITED,
    IN_CHAOS,
];

const MOST_JUMPS: usize = 6;

/// In milliseconds: how long a healed group may need for a tick, and how much longer for each
/// member that is impaired. As the primary, that member can omit it for 10 T₀, or be silent for 8 T₀.
const TICK_TAKES: u64 = 20_000;
const IMPAIRED_TAKES: u64 = 40_000;

pub(super) struct Scheduling {
    random: Random,
    jumps_left: usize,
}

impl Scheduling {
    pub(super) fn new(plan: &Plan) -> Self {
        Self {
            random: Random::new(plan.options.seed, "scheduling"),
            jumps_left: MOST_JUMPS,
        }
    }
}

impl World {
    /// One round, during the chaos.
    pub(super) fn approach_ticks(&mut self) {
        let is_possible = self.healed_at.is_none() && self.scheduling.jumps_left > 0;
        let Some(schedule) = is_possible.then(|| self.any_schedule()).flatten() else {
            return;
        };
        if self.scheduling.random.chance(80) {
            self.scheduling.jumps_left -= 1;
            self.trace.count(IN_CHAOS);
            let (at, end) = latest(&schedule, self.clock());
            let next = at + period(&schedule);
            let to = self
                .scheduling
                .random
                .pick(&[next + 1000, next + 1000, end]);
            self.jump_before(to);
            self.imitate(&schedule, next);
        }
    }

    /// The ticks that are due after the chaos run, and so does a later one, while liars still lie.
    pub(super) fn due_ticks_run(&mut self) -> Result<(), Violation> {
        let Some(schedule) = self.any_schedule() else {
            return Ok(());
        };
        self.await_ticks(self.time())?;
        let due = latest(&schedule, self.time()).0 + period(&schedule) + 1000;
        self.jump_before(due);
        self.await_ticks(due)
    }

    /// Waits for the ticks that are due at a time, and stay so for long enough.
    fn await_ticks(&mut self, time: u64) -> Result<(), Violation> {
        let takes = TICK_TAKES + IMPAIRED_TAKES * self.checks.impaired.len() as u64;
        let (schedules, started) = (self.newest().chain.current().schedules().clone(), self.now);
        for schedule in schedules.iter() {
            let (at, end) = latest(schedule, time);
            let tick = schedule.tick(at).filter(|_| time + takes <= end);
            while let Some(tick) = tick.as_ref().filter(|it| !self.has_run(it)) {
                self.trace.count(AWAITED);
                if !self.advance(started + takes * MILLISECOND)? {
                    return Err(Violation::new("tick", format!("{tick} does not run")));
                }
            }
        }
        Ok(())
    }

    fn has_run(&self, tick: &Tick) -> bool {
        let (key, log) = (tick.key_hash(), self.log.borrow());
        let found = log.find(&key, &byzantine_consensus::RequestId(key), |_| true);
        found.call.is_some()
    }

    fn any_schedule(&mut self) -> Option<Schedule> {
        let all = self.stages.last()?.chain.current().schedules();
        let count = Some(all.iter().count()).filter(|it| *it > 0)?;
        all.iter().nth(self.scheduling.random.place(count)).cloned()
    }

    fn clock(&self) -> u64 {
        wall_clock(self.now, self.days).0
    }

    /// The agreed time is later than the clocks if those were ahead.
    fn time(&self) -> u64 {
        let agreed = self.log.borrow().sequences().last().map(|it| it.time.0);
        self.clock().max(agreed.unwrap_or(0))
    }

    fn jump_before(&mut self, time: u64) {
        let passed = time.saturating_sub(self.clock() + self.scheduling.random.below(500));
        self.trace.line(self.now, || format!("-- {passed} ms pass"));
        self.days += passed.cast_signed();
        self.move_clocks(passed.cast_signed());
    }

    /// A client sends all of a tick that HTTP can carry.
    fn imitate(&mut self, schedule: &Schedule, at: u64) {
        let tick = schedule.tick(at).expect("it is a multiple of the period");
        let request = Request {
            headers: vec![(SCHEDULE_HEADER.to_owned(), tick.to_string().into())],
            ..Request::of_tick(schedule, &tick)
        };
        let slot = self.scheduling.random.place(self.places.len());
        if !self.places[slot].node.is_guest() {
            self.trace.count(IMITATED);
            self.input(slot, Event::Submitted(vec![request]));
        }
    }
}
