//! A tick is called exactly if it is its schedule's request, is due, and has never run. This checker
//! forgets nothing, and derives requests and times by itself.

use std::collections::BTreeSet;

use byzantine_consensus::{Request, UnixMillis};
use byzantine_proof::Schedules;

use crate::schedules::{MINUTE, latest};

/// What can become of an ordered request that has the mark of a tick.
pub const RAN: &str = "tick ran";
pub const REPEATED: &str = "tick repeated";
pub const EARLY: &str = "tick early";
pub const LATE: &str = "tick late";
const FORGED: &str = "tick forged";

/// The ticks of a log.
#[derive(Debug, Default)]
pub struct Ticks {
    keys: BTreeSet<String>,
    /// The fates that occurred.
    pub fates: BTreeSet<&'static str>,
}

impl Ticks {
    pub(super) fn is_marked(request: &Request) -> bool {
        request.headers.iter().any(|it| it.0 == "byzantine tick")
    }

    /// Until when a marked request is remembered, if it must be called.
    pub(super) fn judge(
        &mut self,
        request: &Request,
        schedules: &Schedules,
        time: UnixMillis,
    ) -> Option<UnixMillis> {
        let judged = self.run(request, schedules, time.0);
        self.fates.insert(judged.err().unwrap_or(RAN));
        Some(UnixMillis(judged.ok()? + 25 * 60 * MINUTE))
    }

    fn run(&mut self, request: &Request, all: &Schedules, time: u64) -> Result<u64, &'static str> {
        let (name, at) = request.key.split_once(";at=").ok_or(FORGED)?;
        let (schedule, at) = all.get(name).zip(at.parse::<u64>().ok()).ok_or(FORGED)?;
        let is_genuine = (&*request.method, &*request.target) == ("POST", schedule.path())
            && request.key == format!("{name};at={at}")
            && (request.headers.len(), request.body.length()) == (1, 0);
        let (due, end) = latest(schedule, time);
        match () {
            () if !is_genuine => Err(FORGED),
            () if at > due => Err(EARLY),
            () if at < due || time > end => Err(LATE),
            () => self
                .keys
                .insert(request.key.clone())
                .then_some(at)
                .ok_or(REPEATED),
        }
    }
}
