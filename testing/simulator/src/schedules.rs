//! The schedules that simulated administrators set. Each has a period that divides an hour, so the
//! checkers know its ticks without a cron library.

use byzantine_proof::{Cron, Schedule, Schedules};

use crate::random::Random;

/// In milliseconds.
pub const MINUTE: u64 = 60_000;

/// Few names, so that an edit often keeps one, and a removed one often returns.
const NAMES: [&str; 3] = ["a", "b", "c"];

/// Any schedules but the present ones. Now and then there are none, unless there are none now.
pub fn other_schedules(present: &Schedules, random: &mut Random) -> Schedules {
    loop {
        let mut all = Vec::new();
        for name in NAMES {
            if random.chance(600) {
                all.push(schedule(name, random));
            }
        }
        let all = Schedules::new(all).expect("the names differ");
        if all != *present {
            return all;
        }
    }
}

/// The time between two ticks, in milliseconds.
pub fn period(schedule: &Schedule) -> u64 {
    let step = schedule.cron().as_str().split(['/', ' ']).nth(1);
    let minutes = step.and_then(|it| it.parse::<u64>().ok());
    minutes.expect("its first field has a step") * MINUTE
}

/// The latest tick that is a second old at a time, and the last moment at which it may run.
pub fn latest(schedule: &Schedule, time: u64) -> (u64, u64) {
    let period = period(schedule);
    let at = (time - 1000) / period * period;
    (at, at + schedule.deadline_ms().min(period + 999))
}

fn schedule(name: &str, random: &mut Random) -> Schedule {
    let cron = Cron::parse(&format!("*/{} * * * *", random.pick(&[1, 1, 2, 5, 30])));
    let path = format!("/jobs/{name}/{}", random.below(2));
    let deadline = random.pick(&[1, 3, 60, 24 * 60]) * MINUTE;
    let schedule = cron.and_then(|cron| Schedule::new(name, cron, &path));
    let schedule = schedule.and_then(|it| it.with_deadline_ms(deadline));
    schedule.expect("all choices are valid")
}
