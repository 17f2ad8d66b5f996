//! Rule 88, in calm runs: a response that q correct members give in time gets no 502.
//!
//! In time means within the long wait. The short one must suffice only if correct apps differ on that
//! response, or if a faulty member is present and a correct one may seem unreliable too.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use byzantine_consensus::{Digest, Frame, Sequence, Settled};

use super::{Violation, is_verdict};
use crate::plan::Plan;

/// When a correct member first sent its RESULT, and the leaves.
type Sent = (u64, Vec<Option<Digest>>);

#[derive(Debug, Default)]
pub struct WaitChecks {
    results: BTreeMap<Sequence, BTreeMap<usize, Sent>>,
    promised: BTreeSet<Sequence>,
}

impl WaitChecks {
    /// A correct member sends a frame.
    pub fn sent(&mut self, member: usize, frame: &Frame, now: u64) {
        match frame {
            Frame::Result(signed) => {
                let all = self.results.entry(signed.body.sequence).or_default();
                all.entry(member)
                    .or_insert_with(|| (now, signed.body.leaves.clone()));
            }
            Frame::Promise(signed) => {
                self.promised.insert(signed.body.sequence);
            }
            _ => {}
        }
    }

    /// `are_reliable` says that no correct app has ever differed or ceased to vote.
    pub fn innocents_are_answered(
        &self,
        log: &[Rc<Settled>],
        plan: &Plan,
        are_reliable: bool,
    ) -> Result<(), Violation> {
        let delivery = 2 * (plan.latency.1 + plan.nap + plan.sync);
        let [short, long_wait] =
            [plan.request_timeout / 4, plan.app_timeout].map(|it| it.saturating_sub(delivery));
        let correct = plan.options.members - plan.liars.len();
        let is_late = |at: &Sequence| self.wait_for(*at, plan, correct, |_| true) >= long_wait;
        let is_patient =
            plan.liars.is_empty() || (are_reliable && !self.promised.iter().any(is_late));
        for settled in log {
            let (at, answers) = (settled.sequence, settled.answers.iter().enumerate());
            for (index, _) in answers.filter(|(_, it)| is_verdict(&it.answer)) {
                let all = self.results.get(&at).into_iter().flat_map(BTreeMap::values);
                let leaves = all.filter_map(|it| it.1[index]).collect::<BTreeSet<_>>();
                let needed =
                    |leaf| self.wait_for(at, plan, plan.quorum(), |it| it.1[index] == Some(leaf));
                let waited = leaves.iter().copied().map(needed).min().unwrap_or(u64::MAX);
                let is_long = is_patient && leaves.len() == 1;
                let limit = if is_long { long_wait } else { short };
                Violation::unless(waited >= limit, "innocent", || {
                    format!("s{at}, leaf {index} has a 502; q apps agreed within {waited} µs")
                })?;
            }
        }
        Ok(())
    }

    /// The longest time from n−f RESULTs until so many correct ones that `count` were sent.
    fn wait_for(
        &self,
        at: Sequence,
        plan: &Plan,
        many: usize,
        count: impl Fn(&Sent) -> bool,
    ) -> u64 {
        let all = self.results.get(&at).into_iter().flat_map(BTreeMap::values);
        let mut all = all.collect::<Vec<_>>();
        all.sort_by_key(|it| it.0);
        let first = all.get(plan.options.members - plan.faulty - plan.liars.len() - 1);
        let last = all.iter().filter(|it| count(it)).nth(many - 1);
        first
            .zip(last)
            .map_or(u64::MAX, |(first, last)| last.0.saturating_sub(first.0))
    }
}
