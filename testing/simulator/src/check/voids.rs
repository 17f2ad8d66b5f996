//! A call is void only by q members' votes, so by q−f correct ones, and every reader agrees on it.

use std::collections::BTreeSet;
use std::ops::Range;

use byzantine_recovery::{Position, Tally, Vote};

use super::Violation;

/// A member's authentic vote in the log.
#[derive(Debug)]
pub struct Counted {
    pub member: u8,
    pub vote: Vote,
    pub position: Position,
    /// The agreed time.
    pub time: u64,
    pub epoch: u64,
    pub quorum: usize,
}

impl Counted {
    pub fn add_to(&self, tally: &mut Tally) {
        let (vote, place) = ((self.member, self.vote.clone()), (self.position, self.time));
        tally.count(vote, place, (self.epoch, self.quorum));
    }
}

/// Each void call was followed by votes of q members of one epoch, all live at the deciding one.
pub fn voids_have_quorums(tally: &Tally, log: &[Counted]) -> Result<(), Violation> {
    tally.voids().try_for_each(|(call, decided)| {
        let has_quorum = |last: &Counted| {
            let between = log
                .iter()
                .filter(|it| call < it.position && it.position <= decided);
            let live = between.filter(|it| it.epoch == last.epoch && it.vote.until() >= last.time);
            let voters = live.filter(|it| it.vote.calls().contains(&call));
            voters.map(|it| it.member).collect::<BTreeSet<_>>().len() >= last.quorum
        };
        let last = log.iter().find(|it| it.position == decided);
        Violation::unless(last.is_some_and(has_quorum), "void", || {
            format!("the vote at {decided} makes {call} void without a quorum")
        })
    })
}

/// Whoever has read some sequences knows what the whole log has decided about them so far.
pub fn voids_agree(whole: &Tally, part: &Tally, read: Range<u64>) -> Result<(), Violation> {
    let within = |tally: &Tally| -> Vec<_> {
        let is_read = |it: Position| read.contains(&it.sequence());
        tally
            .voids()
            .filter(|(call, vote)| is_read(*call) && is_read(*vote))
            .collect()
    };
    let (due, found) = (within(whole), within(part));
    Violation::unless(due == found, "void", || {
        format!("a reader of {read:?} finds {found:?} void, and one of the whole log {due:?}")
    })
}
