//! Votes of one kind for one sequence: one of a member, in the order in which they came.
//!
//! A vote comes on its sender's link, so its signature matters only once it goes into a proof.

use crate::{Attestation, Context, Notice, ReplicaId, Result, Signed, Vote};

/// A vote that can go into a proof.
pub(crate) trait Provable {
    const KIND: &'static str;
    fn check(&self, cx: &Context, by: ReplicaId) -> Result;
}

impl Provable for Signed<Vote> {
    const KIND: &'static str = "PREPARE";
    fn check(&self, cx: &Context, _: ReplicaId) -> Result {
        cx.members.check(self)
    }
}

impl Provable for Attestation {
    const KIND: &'static str = "ATTEST";
    fn check(&self, cx: &Context, by: ReplicaId) -> Result {
        cx.members.check_cosigned(by, self.tree, &self.cosignature)
    }
}

#[derive(Debug)]
pub(crate) struct Votes<T>(Vec<Cast<T>>);

#[derive(Debug)]
struct Cast<T> {
    by: ReplicaId,
    vote: T,
    checked: bool,
}

impl<T> Default for Votes<T> {
    fn default() -> Self {
        Self(Vec::new())
    }
}

impl<T: Copy> Votes<T> {
    pub(crate) fn of(&self, member: ReplicaId) -> Option<T> {
        self.0.iter().find(|it| it.by == member).map(|it| it.vote)
    }

    pub(crate) fn insert(&mut self, cx: &Context, by: ReplicaId, vote: T) {
        let checked = by == cx.own();
        self.0.retain(|it| it.by != by);
        self.0.push(Cast { by, vote, checked });
    }

    pub(crate) fn count(&self, agrees: impl Fn(&T) -> bool) -> usize {
        self.0.iter().filter(|it| agrees(&it.vote)).count()
    }
}

impl<T: Copy + Provable> Votes<T> {
    /// So many valid votes that agree, with no more signatures checked than it takes.
    pub(crate) fn quorum(
        &mut self,
        cx: &Context,
        needed: usize,
        agrees: impl Fn(&T) -> bool,
    ) -> Option<Vec<(ReplicaId, T)>> {
        while self.count(&agrees) >= needed {
            let valid = self.0.iter().filter(|it| it.checked && agrees(&it.vote));
            if valid.clone().count() >= needed {
                return Some(valid.take(needed).map(|it| (it.by, it.vote)).collect());
            }
            let unchecked = |it: &Cast<T>| !it.checked && agrees(&it.vote);
            let next = self.0.iter().position(unchecked)?;
            match self.0[next].vote.check(cx, self.0[next].by) {
                Ok(()) => self.0[next].checked = true,
                Err(why) => cx.tell(Notice::Rejected(self.0.remove(next).by, why, T::KIND)),
            }
        }
        None
    }
}
