//! The restart points that a machine finds, as the executor of a `Directory` app would: from the
//! batches that it runs and from its ledger, and after a crash again from the last but one.
//!
//! The app itself is not restarted.

use std::collections::BTreeSet;
use std::ops::Range;
use std::time::Duration;

use byzantine_consensus::{CallTimes, Execution, Judgement, Members, Sequence, SettledAnswer};
use byzantine_recovery::{RestartPlace, RestartSchedule};

use crate::fault::Fault;
use crate::ledger::Ledger;
use crate::plan::Plan;
use crate::random::Random;

/// The settings of a run with [`Fault::IdlePoints`].
#[derive(Debug, Clone, Copy)]
pub struct RestartRule {
    pub every: u64,
    pub at_most: u64,
    /// Short enough to pass before a run ends.
    quiet_time: Duration,
}

impl RestartRule {
    pub fn of(plan: &Plan) -> Option<Self> {
        let mut random = Random::new(plan.options.seed, "restart rule");
        let every = random.between(1, 6);
        plan.faults.has(Fault::IdlePoints).then(|| Self {
            every,
            at_most: every + random.between(1, 8),
            quiet_time: Duration::from_millis(random.pick(&[10, 50, 300])),
        })
    }
}

#[derive(Debug)]
pub struct RestartPoints {
    rule: RestartRule,
    schedule: RestartSchedule,
    /// The ledger has been read up to here.
    read: Sequence,
    found: BTreeSet<RestartPlace>,
}

impl RestartPoints {
    pub fn new(rule: RestartRule) -> Self {
        Self {
            rule,
            schedule: RestartSchedule::new(rule.every, Some(rule.at_most), 0),
            read: Sequence(0),
            found: BTreeSet::new(),
        }
    }

    /// All that any of its processes has found.
    pub const fn found(&self) -> &BTreeSet<RestartPlace> {
        &self.found
    }

    pub fn quiet_time(&self, calls: u64) -> Option<Duration> {
        (self.schedule.due() <= calls).then_some(self.rule.quiet_time)
    }

    pub fn run(&mut self, execution: &Execution) {
        for item in &execution.items {
            if let Judgement::Call(call) = item.judgement {
                self.observe(execution.sequence, execution.times, &(call..call + 1));
            }
        }
    }

    pub fn follow(&mut self, ledger: &Ledger, members: &Members) {
        for settled in ledger.ever_since(self.read.next()) {
            let behavior = members.behavior_at(settled.sequence);
            let times = settled.times(behavior, ledger.time_at(settled.sequence.previous()));
            let calls = SettledAnswer::calls_in(&settled.answers, settled.ordinal);
            self.observe(settled.sequence, times, &calls);
            self.read = settled.sequence;
        }
    }

    pub fn crash(&mut self) {
        let restored = self.found.iter().nth_back(1);
        self.read = restored.map_or(Sequence(0), |it| it.sequence);
        self.schedule
            .count_from(restored.map_or(0, |it| it.ordinal));
    }

    fn observe(&mut self, sequence: Sequence, times: CallTimes, calls: &Range<u64>) {
        self.schedule.observe(sequence, times, calls);
        while let Some(point) = self.schedule.point() {
            self.found.insert(point);
            self.schedule.count_from(point.ordinal);
            self.schedule.observe(sequence, times, calls);
        }
    }
}
