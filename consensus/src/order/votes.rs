//! The PREPAREs and COMMITs of one sequence: of each member that of its newest view.

use crate::context::Context;
use crate::outbox::Outbox;
use crate::{Prepared, ReplicaId, Signed, Vote};

#[derive(Debug, Default)]
pub(super) struct Votes {
    /// In the order in which they came.
    prepares: Vec<Prepare>,
    commits: Vec<(ReplicaId, Vote)>,
}

#[derive(Debug)]
struct Prepare {
    signed: Signed<Vote>,
    /// It came on its sender's link, so its signature matters only once it goes into a proof.
    checked: bool,
}

impl Votes {
    pub(super) fn add_prepare(&mut self, cx: &Context, signed: Signed<Vote>, out: &mut Outbox) {
        let before = self.prepare_of(signed.sender).map(|it| it.body);
        if replaces(signed.sender, before, signed.body, "PREPARE", out) {
            self.prepares.retain(|it| it.signed.sender != signed.sender);
            let checked = signed.sender == cx.own();
            self.prepares.push(Prepare { signed, checked });
        }
    }

    /// Adds a COMMIT, and tells how many members have sent the same.
    pub(super) fn add_commit(&mut self, from: ReplicaId, vote: Vote, out: &mut Outbox) -> usize {
        if replaces(from, self.commit_of(from), vote, "COMMIT", out) {
            self.commits.retain(|(member, _)| *member != from);
            self.commits.push((from, vote));
        }
        self.commits.iter().filter(|(_, it)| *it == vote).count()
    }

    /// Rule 8: a prepared proof of a proposal, with no more signatures checked than it takes.
    pub(super) fn prove(
        &mut self,
        cx: &Context,
        proposal: &Signed<Vote>,
        out: &mut Outbox,
    ) -> Option<Prepared> {
        let (vote, needed) = (proposal.body, cx.members.quorum() - 1);
        while self.agreeing(vote).count() >= needed {
            let checked = || {
                self.agreeing(vote)
                    .filter(|it| it.checked)
                    .map(|it| &it.signed)
            };
            if checked().count() >= needed {
                let all = [proposal].into_iter().chain(checked().take(needed));
                let signatures = all.map(|it| (it.sender, it.signature)).collect();
                return Some(Prepared { vote, signatures });
            }
            let next = self
                .prepares
                .iter()
                .position(|it| it.signed.body == vote && !it.checked)?;
            match cx.members.check(&self.prepares[next].signed) {
                Ok(()) => self.prepares[next].checked = true,
                Err(why) => out.reject(self.prepares.remove(next).signed.sender, why, "PREPARE"),
            }
        }
        None
    }

    fn agreeing(&self, vote: Vote) -> impl Iterator<Item = &Prepare> {
        self.prepares
            .iter()
            .filter(move |it| it.signed.body == vote)
    }

    pub(super) fn prepare_of(&self, member: ReplicaId) -> Option<Signed<Vote>> {
        self.prepares
            .iter()
            .find(|it| it.signed.sender == member)
            .map(|it| it.signed)
    }

    pub(super) fn commit_of(&self, member: ReplicaId) -> Option<Vote> {
        self.commits
            .iter()
            .find(|(by, _)| *by == member)
            .map(|(_, vote)| *vote)
    }
}

/// Whether a member's vote takes the place of the one before: only that of a later view does.
fn replaces(
    member: ReplicaId,
    before: Option<Vote>,
    vote: Vote,
    kind: &'static str,
    out: &mut Outbox,
) -> bool {
    if before.is_some_and(|it| it.view == vote.view && it != vote) {
        out.equivocated(member, vote.sequence, kind);
    }
    before.is_none_or(|it| it.view < vote.view)
}
