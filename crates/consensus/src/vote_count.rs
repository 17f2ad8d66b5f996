//! How a relay counts the members' votes for outcalls. It stores nothing.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::limits::VOTE_LIFETIME;
use crate::{Membership, OutcallVote, ReplicaId};

/// The votes of one epoch. `T` stands for a voter that waits for the record.
#[derive(Debug)]
pub struct VoteCount<T> {
    quorum: usize,
    /// Each member's newest vote, and when it expires.
    held: BTreeMap<ReplicaId, (OutcallVote, Duration, T)>,
    /// The outcalls that are under way, with their voters.
    sending: BTreeMap<OutcallVote, BTreeMap<ReplicaId, T>>,
}

impl<T> VoteCount<T> {
    /// A count without votes.
    pub fn new(membership: &Membership) -> Self {
        Self {
            quorum: membership.order_quorum(),
            held: BTreeMap::new(),
            sending: BTreeMap::new(),
        }
    }

    /// Rule 99: takes the vote of an authenticated member, and returns whether to send the outcall
    /// now. That uses up q votes, and any two sets of q share a member that votes only once.
    ///
    /// A vote for an outcall that is under way waits for its record. If it expired instead, its member
    /// would give up while a slow upstream is still working.
    pub fn add(&mut self, member: ReplicaId, vote: OutcallVote, voter: T, now: Duration) -> bool {
        if let Some(voters) = self.sending.get_mut(&vote) {
            voters.insert(member, voter);
            return false;
        }
        self.held.insert(member, (vote, now + VOTE_LIFETIME, voter));
        let counts = |(it, until, _): &(OutcallVote, Duration, T)| *it == vote && now < *until;
        if self.held.values().filter(|it| counts(it)).count() < self.quorum {
            return false;
        }
        let used = self.held.extract_if(.., |_, it| counts(it));
        let voters = used.map(|(member, (.., voter))| (member, voter)).collect();
        self.sending.insert(vote, voters);
        true
    }

    /// An outcall has ended. Returns those who wait for its record.
    pub fn finish(&mut self, vote: OutcallVote) -> Vec<T> {
        let voters = self.sending.remove(&vote).unwrap_or_default();
        voters.into_values().collect()
    }

    /// Removes the votes that have found no quorum in time, and returns their voters.
    pub fn expire(&mut self, now: Duration) -> Vec<T> {
        let expired = self.held.extract_if(.., |_, (_, until, _)| *until <= now);
        expired.map(|(_, (.., voter))| voter).collect()
    }

    /// The votes that wait for a quorum.
    pub fn held(&self) -> impl Iterator<Item = (ReplicaId, OutcallVote, &T)> {
        let all = self.held.iter();
        all.map(|(member, (vote, _, voter))| (*member, *vote, voter))
    }
}
