//! Rule 93: members rebuild their opposed `Memory` and `Durable` apps one at a time.
//!
//! Safety does not depend on it. Two that were rebuilt together would only cost the quorum.

use super::{Claim, Conduct, voters};
use crate::directory::Seat;

/// How long a member asks for a turn before it takes one. No claim counts for longer, so two members
/// that ask at once have heard of each other by then.
const NOTICE_MS: u64 = 5_000;

/// Of several members that ask, another comes first in each such period of the agreed time. A faulty
/// one thus holds up the others only for its own period.
const PERIOD_MS: u64 = 30_000;

/// At the end of a period none of them begins, since their clocks may differ.
const GUARD_MS: u64 = 5_000;

/// From a member's turn to its next one, and to the one after that. The second exceeds the ten minutes
/// after which the kubelet and `byz run` restart an app without a delay again.
const PAUSES_MS: [u64; 2] = [60_000, 660_000];

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Turns {
    asked_since: Option<u64>,
    /// When it took its last two turns, the latest first.
    taken: [Option<u64>; 2],
    /// Whether the app has yet to be given up in the last one.
    is_running: bool,
    /// The members that have been on the app's side when writes differed, and those on another.
    sides: (u64, u64),
    /// The last such write once a member has been on both. A wrong state would keep it on one, so
    /// writes differ by chance, and a replay of them would only cost this member its app.
    erratic: Option<u64>,
}

impl Turns {
    pub(super) const fn end(&mut self) {
        (self.asked_since, self.is_running) = (None, false);
        self.forget_sides();
    }

    pub(super) fn note_split(&mut self, call: u64, (equal, other): (u64, u64)) {
        self.sides = (self.sides.0 | equal, self.sides.1 | other);
        if self.erratic.is_some() || self.sides.0 & self.sides.1 != 0 {
            self.erratic = self.erratic.max(Some(call));
        }
    }

    pub(super) const fn forget_sides(&mut self) {
        self.sides = (0, 0);
    }

    /// No replay goes back behind this certified snapshot.
    pub(super) fn note_snapshot(&mut self, call: u64) {
        if self.erratic.take_if(|it| *it <= call).is_some() {
            self.forget_sides();
        }
    }
}

impl Conduct {
    /// [`Claim::wants_turn`] of a member whose app is repaired by replay, and which sends that claim
    /// now. `now` counts milliseconds from any fixed moment.
    pub fn ask_for_turn(&mut self, votes: bool, now: u64) -> bool {
        let (is_opposed, turns) = (self.opposed().is_some(), &mut self.turns);
        let mut pauses = turns.taken.iter().zip(PAUSES_MS);
        let has_paused = pauses.all(|(at, pause)| at.is_none_or(|at| now >= at + pause));
        let asks = votes && is_opposed && has_paused && turns.erratic.is_none();
        turns.asked_since = asks.then(|| turns.asked_since.unwrap_or(now));
        asks || (votes && turns.is_running)
    }

    /// Whether the app must be given up now. `time` is the member's estimate of the agreed time.
    pub fn take_turn(
        &mut self,
        (seat, peers): (Seat, &[(u8, Claim)]),
        now: u64,
        time: u64,
    ) -> bool {
        let members = seat.peers as u64 + 1;
        let rank = |replica: u8| (u64::from(replica) + time / PERIOD_MS) % members;
        let is_ending = time % PERIOD_MS >= PERIOD_MS - GUARD_MS;
        let mut rivals = peers.iter().filter(|(_, it)| it.wants_turn);
        let turns = &mut self.turns;
        let is_due = turns.asked_since.is_some_and(|it| now >= it + NOTICE_MS)
            && voters(peers) >= seat.quorum
            && rivals.all(|(id, _)| !is_ending && rank(*id) > rank(seat.replica));
        if is_due {
            turns.taken = [Some(now), turns.taken[0]];
            (turns.asked_since, turns.is_running) = (None, true);
        }
        is_due
    }
}
