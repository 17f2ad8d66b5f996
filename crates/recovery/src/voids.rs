//! Rules 58 to 60: which calls are void, and when a replica votes for that.
//!
//! Votes are entries of the log, and follow the calls that they name. Whoever can replay a call
//! therefore has all its votes, and reaches the same result wherever it began to read.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use byzantine_status::Position;

/// The most calls in one vote.
pub const MAX_VOTED_CALLS: usize = 64;

/// How many votes of one member count at a time. A further one replaces its oldest.
const MAX_LIVE_VOTES: usize = 32;

/// A member's statement that its app goes on without some calls.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Vote {
    calls: BTreeSet<Position>,
    invites: bool,
    until: u64,
}

impl Vote {
    /// A vote that counts up to the agreed time `until`. If it `invites`, the members that agree
    /// vote again. `None` unless it has 1 to [`MAX_VOTED_CALLS`] calls.
    pub fn new(calls: BTreeSet<Position>, invites: bool, until: u64) -> Option<Self> {
        (1..=MAX_VOTED_CALLS)
            .contains(&calls.len())
            .then_some(Self {
                calls,
                invites,
                until,
            })
    }

    /// The calls, in the order of the log.
    pub const fn calls(&self) -> &BTreeSet<Position> {
        &self.calls
    }

    /// Whether the members that agree vote again.
    pub const fn invites(&self) -> bool {
        self.invites
    }

    /// The last agreed time at which it counts, in milliseconds.
    pub const fn until(&self) -> u64 {
        self.until
    }
}

/// The votes in a part of the log, and what they have decided.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Tally {
    epoch: u64,
    votes: BTreeMap<u8, VecDeque<Vote>>,
    /// Each void call, with the vote that completed its quorum.
    void: BTreeMap<Position, Position>,
}

impl Tally {
    /// Rule 59: counts the authentic vote of a member. It was ordered at `position` and `time`, in
    /// an epoch with this quorum size. Votes must be counted in the order of the log.
    pub fn count(
        &mut self,
        (member, mut vote): (u8, Vote),
        (position, time): (Position, u64),
        (epoch, quorum): (u64, usize),
    ) {
        if std::mem::replace(&mut self.epoch, epoch) != epoch {
            self.votes.clear();
        }
        vote.calls.retain(|call| *call < position);
        let calls = vote.calls.clone();
        let votes = self.votes.entry(member).or_default();
        votes.push_back(vote);
        if votes.len() > MAX_LIVE_VOTES {
            votes.pop_front();
        }
        for call in calls {
            if self.voters(call, time).count() >= quorum {
                self.void.entry(call).or_insert(position);
            }
        }
    }

    /// The vote that made this call void, if it is void.
    pub fn voided_by(&self, call: Position) -> Option<Position> {
        self.void.get(&call).copied()
    }

    /// The void calls in the order of the log, each with its deciding vote.
    pub fn voids(&self) -> impl DoubleEndedIterator<Item = (Position, Position)> + '_ {
        self.void.iter().map(|(call, vote)| (*call, *vote))
    }

    /// The members whose votes for this call count at this time.
    pub fn voters(&self, call: Position, time: u64) -> impl Iterator<Item = u8> + '_ {
        let has_voted = move |member: &u8| self.live(*member, call, time).next().is_some();
        self.votes.keys().copied().filter(has_voted)
    }

    fn is_invited(&self, call: Position, time: u64) -> bool {
        let invites = |member: &u8| self.live(*member, call, time).any(Vote::invites);
        self.votes.keys().any(invites)
    }

    fn live(&self, member: u8, call: Position, time: u64) -> impl Iterator<Item = &Vote> {
        let votes = self.votes.get(&member).into_iter().flatten();
        votes.filter(move |vote| time <= vote.until && vote.calls.contains(&call))
    }
}

/// Decides when one member votes. Votes that find no quorum are not repeated for ever: it invites
/// the others once for each call, and otherwise only accepts invitations.
#[derive(Debug)]
pub struct Voter {
    member: u8,
    invited: BTreeSet<Position>,
}

impl Voter {
    /// The voter of this member.
    pub const fn new(member: u8) -> Self {
        Self {
            member,
            invited: BTreeSet::new(),
        }
    }

    /// Rule 60: the vote to submit at the time `now`, if any. `dispensable` has the calls that the
    /// app has done without. For the call that an administrator has `approved`, it keeps inviting.
    pub fn next(
        &mut self,
        tally: &Tally,
        (dispensable, approved): (&BTreeSet<Position>, Option<Position>),
        (now, until): (u64, u64),
    ) -> Option<Vote> {
        self.invited.retain(|call| dispensable.contains(call));
        let is_new = |call: &Position| !self.invited.contains(call);
        let is_due = |call: &Position| {
            tally.voided_by(*call).is_none()
                && tally.voters(*call, now).all(|it| it != self.member)
                && (is_new(call) || tally.is_invited(*call, now))
        };
        let wanted = approved.into_iter().chain(dispensable.iter().copied());
        let calls: BTreeSet<_> = wanted.filter(is_due).take(MAX_VOTED_CALLS).collect();
        let invites = calls.iter().any(is_new);
        Vote::new(calls, invites, until)
    }

    /// A vote of [`Voter::next`] is in the log.
    pub fn ordered(&mut self, vote: &Vote) {
        self.invited.extend(&vote.calls);
    }
}
