//! How long to wait for an app that does not listen yet.
//!
//! On a busy machine, a healthy app gets little processor time. So what counts is whether it wants to
//! run or waits for the disk, and not how much it has run.

use std::fs;
use std::time::Duration;

use nix::unistd::Pid;

use super::descendants::{below, threads};
use super::listeners;
use super::process_table::Entry;

/// The time between two looks at the app, and between two decisions.
const LOOK: Duration = Duration::from_millis(250);
const PERIOD: Duration = Duration::from_secs(20);

/// The app is idle in a period unless it works at one of so many looks.
const LOOKS_PER_WORK: u32 = 10;

/// How long an app that listens nowhere may be idle, and how long any start may take.
const LONGEST_IDLE: Duration = Duration::from_mins(1);
const LONGEST_START: Duration = Duration::from_mins(5);

/// Why the wait ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Stall {
    ListensElsewhere,
    Idle,
    Working,
}

/// What was seen of a start. All times count from its beginning.
#[derive(Debug, Default)]
pub(super) struct Startup {
    last_look: Duration,
    /// The end of the last period, and of the last one with work.
    decided: Duration,
    worked: Duration,
    /// The looks in this period, and those that found the app working.
    looks: u32,
    working: u32,
}

impl Stall {
    pub(super) const fn advice(self) -> &'static str {
        match self {
            Self::ListensElsewhere => {
                "it listens on another address: make it listen on 127.0.0.1, on the port in the \
                 PORT variable or in {port}"
            }
            Self::Idle => {
                "it is idle and listens on no TCP port: run the command by hand to see what it \
                 waits for, and check that it starts an HTTP server"
            }
            Self::Working => {
                "it is still working: try again when the machine is less busy, or do long \
                 preparations such as a build beforehand"
            }
        }
    }
}

impl Startup {
    /// Looks at the processes of `guard` if that is due, and returns why the wait ends, if it does.
    pub(super) fn check(&mut self, guard: Pid, now: Duration) -> Option<Stall> {
        if now < self.last_look + LOOK {
            return None;
        }
        self.note(now, is_working(guard), || listens(guard))
    }

    /// Whether a whole period has passed.
    pub(super) const fn is_slow(&self) -> bool {
        !self.decided.is_zero()
    }

    fn note(&mut self, now: Duration, works: bool, listens: impl Fn() -> bool) -> Option<Stall> {
        self.last_look = now;
        self.looks += 1;
        self.working += u32::from(works);
        if now < self.decided + PERIOD {
            return None;
        }
        let has_worked = self.working * LOOKS_PER_WORK >= self.looks;
        (self.decided, self.looks, self.working) = (now, 0, 0);
        if has_worked {
            self.worked = now;
            (now >= LONGEST_START).then_some(Stall::Working)
        } else if listens() {
            Some(Stall::ListensElsewhere)
        } else {
            (now >= LONGEST_START.min(self.worked + LONGEST_IDLE)).then_some(Stall::Idle)
        }
    }
}

fn processes(guard: Pid) -> impl Iterator<Item = Pid> {
    below(guard).into_iter().chain([guard])
}

fn is_working(guard: Pid) -> bool {
    let mut all = processes(guard).flat_map(threads).filter_map(Entry::read);
    all.any(|it| it.is_running)
}

fn listens(guard: Pid) -> bool {
    let sockets = listeners::all();
    let directories = processes(guard).flat_map(|it| fs::read_dir(format!("/proc/{it}/fd")));
    let descriptors = directories.flatten().flatten();
    let mut targets = descriptors.flat_map(|it| fs::read_link(it.path()));
    targets.any(|target| sockets.iter().any(|it| it.link == target))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_idle_app_that_listens_is_given_up_early() {
        let end = |works: fn(u64) -> bool, listens: bool| {
            let mut startup = Startup::default();
            (1..1000).find_map(|second| {
                let stall = startup.note(Duration::from_secs(second), works(second), || listens);
                Some((second, stall?))
            })
        };
        assert_eq!(end(|_| false, true), Some((20, Stall::ListensElsewhere)));
        assert_eq!(end(|it| it == 1, false), Some((60, Stall::Idle)));
        assert_eq!(end(|it| it < 100, false), Some((160, Stall::Idle)));
        assert_eq!(end(|it| it % 5 == 0, true), Some((300, Stall::Working)));
    }

    #[test]
    fn work_and_sockets_are_seen() {
        let _socket = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        assert!(is_working(Pid::this()) && listens(Pid::this()));
        assert!(!is_working(Pid::from_raw(i32::MAX)) && !listens(Pid::from_raw(i32::MAX)));
    }
}
