//! What clients saw, and whether one list that takes one request at a time could have shown it.
//!
//! Each response is the whole list, and no two writes are equal. The longest response therefore
//! fixes the order of all requests, and the check needs no search.

use std::collections::{BTreeMap, BTreeSet};

use crate::Checked;
use crate::script::Id;

/// Begins the error for a response that lacks a write that had been acknowledged.
pub(crate) const STALE: &str = "a stale state";

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Outcome {
    /// A certified 200.
    Listed(Vec<Id>),
    /// A certified 200 for HEAD, or a command that took effect and has no confirmed output.
    Unlisted,
    /// The app's certified 500, or a refused command: a write must never take effect.
    Failed,
    /// A 410, a 502, a 504 or no response: a write may take effect once, at any later time.
    Unknown,
}

#[derive(Debug, Clone)]
struct Operation {
    is_write: bool,
    began: u64,
    /// Never, while the outcome is unknown.
    ended: u64,
    outcome: Outcome,
}

#[derive(Debug, Default)]
pub(crate) struct History {
    operations: BTreeMap<Id, Operation>,
    /// Writes that an administrator has taken back, and reads that the run has made stale.
    voided: BTreeSet<Id>,
    /// Counts events, which is all that their order needs.
    clock: u64,
}

impl History {
    pub(crate) fn begin(&mut self, id: Id, is_write: bool) {
        self.clock += 1;
        let operation = Operation {
            is_write,
            began: self.clock,
            ended: u64::MAX,
            outcome: Outcome::Unknown,
        };
        self.operations.insert(id, operation);
    }

    pub(crate) fn end(&mut self, id: Id, outcome: Outcome) {
        self.clock += 1;
        let operation = self.operations.get_mut(&id).expect("the request has begun");
        if outcome != Outcome::Unknown {
            (operation.ended, operation.outcome) = (self.clock, outcome);
        }
    }

    pub(crate) fn void(&mut self, id: Id) {
        self.voided.insert(id);
    }

    /// A write that was allowed to disappear has survived, so it must stay.
    pub(crate) fn reinstate(&mut self, id: Id) {
        self.voided.remove(&id);
    }

    /// Those that have begun, and are not void.
    pub(crate) fn writes(&self) -> Vec<Id> {
        let writes = self.operations.iter().filter(|(_, it)| it.is_write);
        let writes = writes.map(|(id, _)| *id);
        writes.filter(|it| !self.voided.contains(it)).collect()
    }

    /// Whether a certified response has listed this write.
    pub(crate) fn has_seen(&self, id: Id) -> bool {
        let mut outcomes = self.operations.values().map(|it| &it.outcome);
        outcomes.any(|it| matches!(it, Outcome::Listed(list) if list.contains(&id)))
    }

    /// The numbers of all requests, and of those whose outcome is unknown.
    pub(crate) fn counts(&self) -> (usize, usize) {
        let outcomes = self.operations.values().map(|it| &it.outcome);
        let unknown = outcomes.filter(|it| **it == Outcome::Unknown).count();
        (self.operations.len(), unknown)
    }

    /// A stateless app lists only the write that it was given.
    pub(crate) fn check_stateless(&self) -> Checked {
        for (id, list) in self.lists() {
            let own = self.operations[&id].is_write.then_some(id);
            if list != own.as_slice() {
                return Err(format!("request {id} got the response {list:?}"));
            }
        }
        Ok(())
    }

    pub(crate) fn check_linearizable(&self) -> Checked {
        let lists = self.lists();
        let Some((witness, longest)) = lists.iter().max_by_key(|(_, list)| list.len()) else {
            return Ok(());
        };
        for (id, list) in &lists {
            self.check_writes(*id, list)?;
        }
        // A request's place: the length of the list after it, and writes before their readers.
        let mut order: Vec<_> = (1..).zip(longest).map(|(at, id)| (at, 0, *id)).collect();
        for (id, list) in &lists {
            if let Some((own, other)) = list.iter().zip(longest).find(|(own, other)| own != other) {
                return Err(format!(
                    "a write is lost or reordered: request {id} saw write {own} where request \
                     {witness} saw write {other}"
                ));
            }
            let operation = &self.operations[id];
            if !operation.is_write {
                order.push((list.len(), operation.began, *id));
            } else if list.last() != Some(id) {
                return Err(format!("the response to write {id} does not end with it"));
            }
        }
        order.sort_unstable();
        self.check_real_time(order.into_iter().map(|(_, _, id)| id))
    }

    /// The last request with a list, and the writes that it lacks although a response had listed
    /// them before it began.
    pub(crate) fn lost(&self) -> Option<(Id, BTreeSet<Id>)> {
        let lists = self.lists();
        let began = |id: &Id| self.operations[id].began;
        let (newest, kept) = lists.iter().max_by_key(|(id, _)| began(id))?;
        let is_earlier = |id: &Id| self.operations[id].ended < began(newest);
        let earlier = lists.iter().filter(|(id, _)| is_earlier(id));
        let seen = earlier.flat_map(|(_, list)| list).copied();
        let lost: BTreeSet<Id> = seen.filter(|it| !kept.contains(it)).collect();
        (!lost.is_empty()).then_some((*newest, lost))
    }

    fn lists(&self) -> Vec<(Id, Vec<Id>)> {
        let counts = |id: &Id| !self.voided.contains(id);
        let operations = self.operations.iter().filter(|(id, _)| counts(id));
        let lists = operations.filter_map(|(id, operation)| match &operation.outcome {
            Outcome::Listed(list) => Some((*id, list.iter().copied().filter(counts).collect())),
            _ => None,
        });
        lists.collect()
    }

    fn check_writes(&self, id: Id, list: &[Id]) -> Checked {
        let mut seen = BTreeSet::new();
        for write in list {
            let what = match self.operations.get(write).filter(|it| it.is_write) {
                None => "which no client sent",
                Some(operation) if operation.outcome == Outcome::Failed => "which had failed",
                Some(_) if !seen.insert(write) => "which took effect twice",
                Some(_) => continue,
            };
            return Err(format!("request {id} saw write {write}, {what}"));
        }
        Ok(())
    }

    /// No request may have ended before one that precedes it began.
    fn check_real_time(&self, order: impl Iterator<Item = Id>) -> Checked {
        let (mut began, mut latest) = (0, 0);
        for id in order {
            let operation = &self.operations[&id];
            if operation.ended < began {
                return Err(format!(
                    "{STALE}: request {latest} took effect before request {id}, which had \
                     ended before it began"
                ));
            }
            (began, latest) = (began, latest).max((operation.began, id));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `w1` and `r1` begin a write and a read; `1=2,1`, `1=failed` and `1=?` end request 1.
    fn history(events: &str) -> History {
        let mut history = History::default();
        for event in events.split(' ') {
            let Some((id, outcome)) = event.split_once('=') else {
                history.begin(event[1..].parse().unwrap(), event.starts_with('w'));
                continue;
            };
            let outcome = match outcome {
                "failed" => Outcome::Failed,
                "?" => Outcome::Unknown,
                list => Outcome::Listed(
                    list.split_terminator(',')
                        .map(|it| it.parse().unwrap())
                        .collect(),
                ),
            };
            history.end(id.parse().unwrap(), outcome);
        }
        history
    }

    #[test]
    fn linearizable_histories_pass() {
        for events in [
            "w1 1=1 r2 2=1 w3 3=1,3",
            "w1 w2 1=2,1 2=2",
            "w1 r2 r3 3=1 2= 1=1",
            "r2 r1 1= r3 3= 2=",
            "w1 1=? r2 2= w3 3=3",
            "w1 1=? r2 2= w3 3=3 r4 4=3,1",
            "w1 1=failed w2 2=2",
        ] {
            assert_eq!(history(events).check_linearizable(), Ok(()), "{events}");
        }
    }

    #[test]
    fn wrong_histories_fail() {
        for (events, expected) in [
            ("w1 1=1 w2 2=2", "lost or reordered"),
            ("w1 w2 1=1,2,1", "twice"),
            ("w1 1=? r2 2=1,1", "twice"),
            ("w1 1=1 r2 2=", "stale"),
            ("w1 r2 2=1 r3 3=", "stale"),
            ("w1 1=? r2 2=1 r3 3=", "stale"),
            ("r1 1=2 w2 2=2", "stale"),
            ("w1 1=2,1 w2 2=2", "stale"),
            ("w1 w2 r3 r4 3=1,2 4=2,1", "lost or reordered"),
            ("w1 1=failed r2 2=1", "had failed"),
            ("r1 1=7", "no client sent"),
            ("r1 r2 1=2", "no client sent"),
            ("w1 1=", "does not end"),
        ] {
            let error = history(events).check_linearizable().unwrap_err();
            assert!(error.contains(expected), "{events}: {error}");
        }
    }

    #[test]
    fn only_the_voided_write_may_disappear() {
        for (voided, passes) in [(2, true), (1, false)] {
            let mut history = history("w1 1=1 w2 2=1,2 w3 3=1,3");
            history.void(voided);
            assert_eq!(history.check_linearizable().is_ok(), passes);
        }
    }

    #[test]
    fn lost_writes_are_named_unless_they_are_concurrent_or_void() {
        let mut lossy = history("w1 1=1 w2 2=? r3 3=1,2 w4 4=1,2,4 w5 5=1,5");
        assert_eq!(lossy.lost(), Some((5, [2, 4].into())));
        lossy.void(2);
        assert_eq!(lossy.lost(), Some((5, [4].into())));
        assert_eq!(history("w1 r2 1=1 2=").lost(), None);
    }

    #[test]
    fn a_reinstated_write_must_stay() {
        let mut history = history("w1 1=1 w2 2=1,2 w3 3=? w4 4=1,4");
        history.void(2);
        assert_eq!(history.writes(), [1, 3, 4]);
        assert!(history.has_seen(2) && !history.has_seen(3));
        history.reinstate(2);
        assert!(history.check_linearizable().is_err());
    }

    #[test]
    fn a_stateless_app_lists_only_the_own_write() {
        assert_eq!(history("w1 1=1 w2 2=2 r3 3=").check_stateless(), Ok(()));
        assert!(history("w1 w2 2=1").check_stateless().is_err());
    }
}
