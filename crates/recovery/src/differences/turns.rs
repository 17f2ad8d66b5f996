//! Rule 93: members rebuild their opposed `Memory` and `Durable` apps one at a time.
//!
//! Safety does not depend on it. Two that were rebuilt together would only cost the quorum, and a
//! replay that stops would cost a replica.

use super::{Claim, Differences, voters};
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

/// How often an app must be opposed before a replay, once it was opposed on a write. If that write
/// differs by chance, the replay can stop at it for good, and other members are soon opposed too.
const AFTER_A_WRITE: u8 = 3;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Turns {
    asked_since: Option<u64>,
    /// When it took its last two turns, the latest first.
    taken: [Option<u64>; 2],
    /// Whether the app has yet to be given up in the last one.
    is_running: bool,
    evidence: Evidence,
}

/// What is known about the calls that a replay would send.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct Evidence {
    /// The last call that it is about.
    last: u64,
    /// A bit for each member that was opposed.
    opposed: u64,
    /// f+1.
    weak_quorum: usize,
    /// At how many calls this app was opposed.
    oppositions: u8,
    /// Whether one of them is a write, or may have been one.
    on_write: bool,
    /// Whether the app may lack a write that others have, because it answered that with a 5xx.
    failure: Failure,
    /// Whether it may lack one because it did not survive it.
    lacks_write: bool,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum Failure {
    #[default]
    None,
    Present,
    /// That state was given up. A replay may fail in the same way.
    Earlier,
}

impl Evidence {
    /// Whether the app's state is the likely cause. With more than f members opposed, a correct one
    /// is among them, so the app is not deterministic and a replay would change nothing.
    fn points_at_app(&self) -> bool {
        let are_few = self.opposed == 0 || (self.opposed.count_ones() as usize) < self.weak_quorum;
        let lacks_write = self.lacks_write || self.failure == Failure::Present;
        lacks_write || (are_few && (!self.on_write || self.oppositions >= AFTER_A_WRITE))
    }
}

impl Turns {
    /// The app's state was given up.
    pub(super) fn end(&mut self) {
        (self.asked_since, self.is_running) = (None, false);
        let Evidence { last, failure, .. } = std::mem::take(&mut self.evidence);
        if failure != Failure::None {
            (self.evidence.last, self.evidence.failure) = (last, Failure::Earlier);
        }
    }

    pub(super) fn note_opposition(&mut self, call: u64) {
        self.evidence.last = self.evidence.last.max(call);
        self.evidence.oppositions = self.evidence.oppositions.saturating_add(1);
    }

    pub(super) fn note_write(&mut self, call: u64) {
        self.evidence.last = self.evidence.last.max(call);
        self.evidence.on_write = true;
    }

    pub(super) fn note_failure(&mut self, call: u64) {
        self.note_write(call);
        self.evidence.failure = Failure::Present;
    }

    /// Only an earlier failure shows that other apps have such a write.
    pub(super) fn note_failure_in_replay(&mut self, call: u64) {
        if self.evidence.failure == Failure::Earlier {
            self.note_failure(call);
        }
    }

    pub(super) const fn set_lacking(&mut self, lacks_write: bool) {
        self.evidence.lacks_write = lacks_write;
    }

    pub(super) fn note_split(&mut self, call: u64, opposed: u64, weak_quorum: usize) {
        self.evidence.last = self.evidence.last.max(call);
        self.evidence.opposed |= opposed;
        self.evidence.weak_quorum = weak_quorum;
    }

    pub(super) fn forget(&mut self, member: u8) {
        self.evidence.opposed &= !1_u64.checked_shl(member.into()).unwrap_or(0);
    }

    /// No replay goes back behind this certified snapshot.
    pub(super) fn note_snapshot(&mut self, call: u64) {
        if self.evidence.last <= call {
            self.evidence = Evidence::default();
        }
    }
}

impl Differences {
    /// Whether the app may lack a write that other apps have, because it failed here.
    pub fn has_failed_write(&self) -> bool {
        self.turns.evidence.failure == Failure::Present
    }

    /// [`Claim::wants_turn`] of a member whose app is repaired by replay, and which sends that claim
    /// now. `now` counts milliseconds from any fixed moment.
    pub fn ask_for_turn(&mut self, votes: bool, now: u64) -> bool {
        let (is_opposed, turns) = (self.opposed().is_some(), &mut self.turns);
        let mut pauses = turns.taken.iter().zip(PAUSES_MS);
        let has_paused = pauses.all(|(at, pause)| at.is_none_or(|at| now >= at + pause));
        let asks = votes && is_opposed && has_paused && turns.evidence.points_at_app();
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
