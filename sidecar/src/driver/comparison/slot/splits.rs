//! Which members were opposed on each request of a sequence, for the list of pages that differ.

use std::collections::BTreeSet;

use byzantine_base::telemetry::Split;
use byzantine_proof::{Digest, ReplicaId};

use super::Slot;

/// Stands for a request that was certified before this replica's app got it.
const UNKNOWN: &str = "(requests that this replica had not run)";

/// What has been reported of a sequence.
#[derive(Default)]
pub(super) struct Reported {
    claims: usize,
    opposed: BTreeSet<(u32, ReplicaId)>,
}

impl Slot {
    /// Whether it is certified, and has claims that are new and not all equal.
    pub(in crate::driver::comparison) fn has_new_splits(&mut self) -> bool {
        if self.certified.is_none() || self.reported.claims == self.claims.len() {
            return false;
        }
        self.reported.claims = self.claims.len();
        let mut all = self.claims.values().map(|it| &it.leaves);
        all.next().is_some_and(|first| all.any(|it| it != first))
    }

    /// The news about members whose response differs from those of more than `faults` others.
    pub(in crate::driver::comparison) fn take_splits(&mut self, faults: usize) -> Vec<Split> {
        let (mut splits, known) = (Vec::new(), &mut self.reported.opposed);
        for (index, certified) in (0..).zip(self.certified.iter().flatten()) {
            let claims = self.claims.iter();
            let given: Vec<(ReplicaId, Digest)> = claims
                .filter_map(|(member, it)| Some((*member, (*it.leaves.get(index as usize)?)?)))
                .collect();
            let is_new = !given.iter().any(|it| known.contains(&(index, it.0)));
            let mut opposed = Vec::new();
            for (member, leaf) in &given {
                let others = given.iter().filter(|it| it.1 != *leaf).count();
                if others > faults && known.insert((index, *member)) {
                    opposed.push(member.0);
                }
            }
            if !opposed.is_empty() {
                let request = self.requests.iter().find(|it| it.0 == index);
                splits.push(Split {
                    request: request.map_or(UNKNOWN, |it| &it.1).to_owned(),
                    is_new,
                    has_failed: certified.is_none(),
                    opposed,
                });
            }
        }
        splits
    }
}

#[cfg(test)]
mod tests {
    use byzantine_consensus::Sequence;

    use super::*;

    /// The news after each member's response, which is a letter, or `-` if it is lost.
    fn news(responses: &str) -> Vec<(bool, Vec<u8>)> {
        let mut slot = Slot::new(ReplicaId(0), Sequence(1));
        slot.certified = Some(vec![None]);
        let mut all = Vec::new();
        for (member, letter) in (0..).zip(responses.bytes()) {
            let leaf = (letter != b'-').then(|| Digest::of(&[letter]));
            slot.claim(ReplicaId(member), vec![leaf]);
            if slot.has_new_splits() {
                all.extend(slot.take_splits(1));
            }
        }
        all.into_iter().map(|it| (it.is_new, it.opposed)).collect()
    }

    #[test]
    fn a_member_is_opposed_once_by_more_than_f_others_and_never_by_lost_answers() {
        for quiet in ["aaaa", "aa--", "ab--"] {
            assert_eq!(news(quiet), []);
        }
        for lone in ["abaa", "aba-"] {
            assert_eq!(news(lone), [(true, vec![1])]);
        }
        assert_eq!(news("aabb"), [(true, vec![2]), (false, vec![0, 1, 3])]);
        assert_eq!(news("abcd"), [(true, vec![0, 1, 2]), (false, vec![3])]);
    }
}
