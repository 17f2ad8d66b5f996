//! What real servers do, and a polite app does not. None of it harms an app that runs alone.

use std::collections::BTreeSet;

use clap::ValueEnum;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
#[value(rename_all = "verbatim")]
pub(crate) enum Habit {
    /// Closes the connection after a 500, without `Connection: close`.
    ClosesAfterError,
    /// Sends a body with HEAD, and that body looks like a response.
    BodyWithHead,
    /// At SIGTERM it waits until its connections are closed.
    AwaitsConnections,
    /// Draws random numbers in advance, so they depend on when its process began.
    BuffersRandom,
    /// A replay refuses a write, as if its token had expired.
    ReplayRefuses,
    /// A replay executes a write, but its response differs.
    ReplayRewords,
    /// A write crashes every replay.
    ReplayCrashes,
    /// Now and then, on some replicas, it saves at SIGTERM and does not exit.
    StopHangs,
    /// The same, but it exits with status 1.
    StopFails,
    /// A read starts a timer that keeps the process from exiting, also in every replay.
    StopAwaitsTimer,
    /// The responses to some reads and writes differ between replicas, and in replays.
    PagesDiffer,
    /// The same, and a client requests them also while the service recovers.
    PagesAlwaysDiffer,
}

/// Half of all apps have each of these.
const COMMON: [Habit; 4] = [
    Habit::ClosesAfterError,
    Habit::BodyWithHead,
    Habit::AwaitsConnections,
    Habit::BuffersRandom,
];

/// Every app has one of these.
const IN_REPLAY: [Habit; 5] = [
    Habit::ReplayRefuses,
    Habit::ReplayRefuses,
    Habit::ReplayRefuses,
    Habit::ReplayRewords,
    Habit::ReplayCrashes,
];

pub(crate) const AT_STOP: [Habit; 3] = [Habit::StopHangs, Habit::StopFails, Habit::StopAwaitsTimer];

pub(crate) const DIFFERING: [Habit; 2] = [Habit::PagesDiffer, Habit::PagesAlwaysDiffer];

/// A third of all apps fail to stop, besides those that must.
pub(crate) fn draw(must_fail_to_stop: bool, random: &mut fastrand::Rng) -> BTreeSet<Habit> {
    let mut habits: BTreeSet<_> = COMMON.into_iter().filter(|_| random.bool()).collect();
    habits.extend(random.choice(IN_REPLAY));
    if random.u8(..3) == 0 || must_fail_to_stop {
        habits.extend(random.choice(AT_STOP));
    }
    // A third have each, and the rest neither: these pages cause restart points, which spare
    // replays. The stream is its own, so that the rest of a schedule does not depend on it.
    let mut own = fastrand::Rng::with_seed(!random.get_seed());
    habits.extend(DIFFERING.get(own.usize(..=DIFFERING.len())));
    habits
}
