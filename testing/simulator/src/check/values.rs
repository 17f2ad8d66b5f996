//! Rules 87 to 93: certified responses never show two values for one store, and no acknowledged
//! write is lost.
//!
//! The one exception is a read. It is excused if a correct member that gave its response has since
//! got another value in a rebuild by replay, or if any correct member has in a replay that skipped
//! this read. A member that has lost its ledger or its journal replays by catching up.

use std::collections::{BTreeMap, BTreeSet};

use super::Violation;
use crate::pages::{Data, Shown};

#[derive(Debug, Default)]
pub struct ValueChecks {
    /// What each correct member has shown to reads, by call.
    read: BTreeMap<usize, Vec<(u64, Shown)>>,
    /// The responses with which each has voted.
    votes: BTreeSet<(usize, u64, Shown)>,
    excused: BTreeSet<(u64, Shown)>,
    /// The certified responses about stored values, each with its call and whether that is a write.
    certified: Vec<(u64, Shown, bool)>,
}

impl ValueChecks {
    pub fn read(&mut self, member: usize, call: u64, shown: Shown) {
        self.read.entry(member).or_default().push((call, shown));
    }

    pub fn voted(&mut self, member: usize, call: u64, shown: Shown) {
        self.votes.insert((member, call, shown));
    }

    /// Rules 91 and 92: a member votes only with data that has what its own certified responses showed.
    pub fn stays_true(&self, member: usize, data: &Data) -> Result<(), Violation> {
        let mut denied = self.denied_by(data);
        let own = denied.find(|it| self.votes.contains(&(member, it.0, it.1)));
        own.map_or(Ok(()), |(call, shown, is_write)| {
            let detail =
                format!("replica {member} gave {shown:?} at call {call}, and votes without it");
            Err(Violation::new(invariant(is_write), detail))
        })
    }

    /// Rule 90: a member vouches only for a snapshot that has what was certified up to its last call.
    pub fn may_vouch(&self, member: usize, last: u64, data: &Data) -> Result<(), Violation> {
        let denied = self.denied_by(data).find(|it| it.0 <= last);
        Violation::unless(denied.is_none(), "vouching", || {
            format!("replica {member} vouches for a snapshot at call {last} against {denied:?}")
        })
    }

    /// A member's data is now the result of a restore or a replay.
    pub fn replayed(&mut self, member: usize, data: &Data) {
        let changed = self.forget(member, data);
        self.excused.extend(changed);
    }

    /// A member has run a call that an earlier process may have run. That excuses only its own votes.
    pub fn caught_up(&mut self, member: usize, data: &Data) {
        let has_voted = |it: &(u64, Shown)| self.votes.contains(&(member, it.0, it.1));
        let read = self.read.entry(member).or_default();
        let changed = read.extract_if(.., |it| has_voted(it) && data.contradicts(it.1));
        self.excused.extend(changed);
    }

    /// A member has changed to other files at a restart point, which excuses nothing.
    pub fn changed(&mut self, member: usize, data: &Data) {
        self.forget(member, data);
    }

    /// Takes the next certified response about a stored value. Returns whether it needs the exception.
    pub fn certified(
        &mut self,
        call: u64,
        shown: Shown,
        is_write: bool,
    ) -> Result<bool, Violation> {
        let is_other = |it: &Shown| it.cell == shown.cell && it.value != shown.value;
        let mut is_excused = false;
        for (earlier, other, was_write) in self.certified.iter().filter(|it| is_other(&it.1)) {
            is_excused = self.is_excused(*earlier, *other);
            Violation::unless(is_excused, invariant(*was_write), || {
                format!(
                    "call {earlier} is certified with {other:?}, and call {call} with {shown:?}"
                )
            })?;
        }
        self.certified.push((call, shown, is_write));
        Ok(is_excused)
    }

    /// Each value that an acknowledged write has shown is in some of the correct members' files.
    pub fn writes_are_kept(&self, files: &[&Data]) -> Result<(), Violation> {
        let writes = self.certified.iter();
        let mut writes = writes.filter(|(_, shown, is_write)| *is_write && !shown.is_failure());
        writes.try_for_each(|(call, shown, _)| {
            let is_kept = files.iter().any(|it| it.has(*shown));
            Violation::unless(is_kept, "durability", || {
                format!("no correct member has files with {shown:?} of the write {call}")
            })
        })
    }

    fn is_excused(&self, call: u64, shown: Shown) -> bool {
        self.excused.contains(&(call, shown))
    }

    fn denied_by(&self, data: &Data) -> impl Iterator<Item = (u64, Shown, bool)> {
        let all = self.certified.iter().copied();
        all.filter(move |it| data.contradicts(it.1) && !self.is_excused(it.0, it.1))
    }

    fn forget(&mut self, member: usize, data: &Data) -> Vec<(u64, Shown)> {
        let read = self.read.entry(member).or_default();
        read.extract_if(.., |it| data.contradicts(it.1)).collect()
    }
}

const fn invariant(is_write: bool) -> &'static str {
    if is_write {
        "durability"
    } else {
        "contradiction"
    }
}
