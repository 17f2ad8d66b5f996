//! Rules 103 and 104: each call has a time of its own within its batch's, and correct primaries leave
//! room for that.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use byzantine_consensus::{Sequence, Settled, UnixMicros, UnixMillis, View};

use super::{Checks, Violation};

/// What is counted for a batch with several calls, by the step between them.
pub const AROUND_CALL_TIMES: [&str; 3] = [
    "calls a millisecond apart",
    "calls microseconds apart",
    "calls at one time",
];

/// A batch of requests that a correct primary has sent.
#[derive(Debug, Clone, Copy)]
pub struct Proposal {
    pub configuration: usize,
    pub view: View,
    pub sequence: Sequence,
    pub time: UnixMillis,
}

impl Checks {
    /// The time of each call of a log, found without the production code.
    pub fn call_times(&self, log: &[Rc<Settled>]) -> BTreeMap<u64, UnixMicros> {
        let (mut times, mut previous) = (BTreeMap::new(), 0);
        for settled in log {
            let calls: Vec<u64> = settled.answers.iter().filter_map(|it| it.call).collect();
            let end = settled.time.0 * 1000;
            let mut time = end;
            for call in calls.iter().rev() {
                times.insert(*call, UnixMicros(time));
                if self.group_at(settled.sequence).has_call_times {
                    time -= ((end - previous) / calls.len() as u64).min(1000);
                }
            }
            previous = end;
        }
        times
    }

    /// No app saw a time beyond the proof's, or before an earlier call's. Two calls share a time only if
    /// their batch has that of the previous one. Returns which of [`AROUND_CALL_TIMES`] occurred.
    pub fn calls_keep_time(
        &self,
        log: &[Rc<Settled>],
    ) -> Result<BTreeSet<&'static str>, Violation> {
        let (mut events, mut previous, mut earlier) = (BTreeSet::new(), UnixMillis(0), 0);
        for settled in log {
            let applies = self.group_at(settled.sequence).has_call_times;
            let least_step = u64::from(applies && settled.time > previous);
            let calls = settled.answers.iter().filter_map(|it| it.call);
            for (place, call) in calls.enumerate() {
                let time = self.calls[&call].time.0;
                let range = earlier + least_step..=settled.time.micros().0;
                Violation::unless(range.contains(&time), "call-times", || {
                    format!("call {call} saw {time}, which is not in {range:?}")
                })?;
                let [full, short, none] = AROUND_CALL_TIMES;
                events.extend((applies && place > 0).then_some(match time - earlier {
                    0 => none,
                    1..1000 => short,
                    _ => full,
                }));
                earlier = time;
            }
            previous = settled.time;
        }
        Ok(events)
    }

    pub fn proposed(&mut self, it: Proposal) {
        let times = self.timestamps.entry((it.configuration, it.view));
        times.or_default().insert(it.sequence, it.time);
    }

    /// A fresh timestamp is at most `limit`, which is the clock bound ahead of the primary's clock. It is
    /// later than all others of its view, unless those or the `agreed` time have reached that limit.
    pub fn leaves_room(
        &self,
        it: Proposal,
        agreed: UnixMillis,
        limit: UnixMillis,
    ) -> Result<(), Violation> {
        let times = self.timestamps.get(&(it.configuration, it.view));
        let earlier = times.into_iter().flat_map(|all| all.range(..it.sequence));
        let previous = earlier.map(|(_, time)| *time).max().unwrap_or_default();
        let is_excused =
            !self.groups[it.configuration].has_call_times || previous.max(agreed) >= limit;
        let holds = it.time <= limit && (it.time > previous || is_excused);
        Violation::unless(holds, "call-times", || {
            format!("{it:?} follows {previous}, and the limit is {limit}")
        })
    }
}
