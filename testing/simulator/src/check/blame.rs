//! No correct replica is ever named by another correct one.

use byzantine_consensus::{Notice, Settled};

use super::verdicts::is_verdict;
use super::{Checks, Speaker, Violation};

impl Checks {
    /// A correct replica noticed something.
    pub fn noticed(&self, by: Speaker, notice: &Notice) -> Result<(), Violation> {
        let (named, what) = match notice {
            Notice::Rejected(replica, rejection, kind) if rejection.convicts() => {
                (*replica, format!("{rejection} in {kind}"))
            }
            Notice::Equivocated(replica, sequence) => {
                (*replica, format!("equivocation at sequence {sequence}"))
            }
            _ => return Ok(()),
        };
        let machines = &self.groups[by.configuration].machines;
        let (by, machine) = (by.id, machines.get(usize::from(named.0)));
        // No guest lies.
        if machine.is_none_or(|it| self.is_correct(*it)) {
            let detail = format!("replica {by} names replica {named}, which is correct: {what}");
            return Err(Violation::new("blame", detail));
        }
        Ok(())
    }

    /// Unless its app is odd or has diverged, a correct replica's RESULT names the certified leaves.
    /// Sidecars blame a member whose RESULT does not.
    pub fn outvotes_nobody(&self, settled: &Settled) -> Result<(), Violation> {
        let sequence = settled.sequence;
        let results = self.results.get(&sequence).into_iter().flatten();
        let results = results.filter(|(by, _)| !self.recovery.excused.contains(&(**by, sequence)));
        for (by, leaves) in results.filter(|(by, _)| !self.odd_apps && self.is_correct(**by)) {
            let right = leaves.iter().zip(&settled.answers).all(|(leaf, it)| {
                leaf.is_none_or(|leaf| leaf == it.answer.leaf_hash()) || is_verdict(&it.answer)
            });
            Violation::unless(right, "blame", || {
                format!("replica {by}, which is correct, is outvoted at sequence {sequence}")
            })?;
        }
        Ok(())
    }
}
