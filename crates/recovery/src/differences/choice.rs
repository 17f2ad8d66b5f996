//! Rule 91: with which files a `Directory` app continues at a restart point.
//!
//! The member has voted on no later call, so an agreed snapshot contradicts none of its responses,
//! and nothing is replayed that could differ.

use byzantine_proof::Digest;

use super::{Claim, Differences, Holdings, voters};
use crate::directory::Seat;

/// How long any number of members may wait at a point. One that waits longer must say that it does
/// not vote.
pub(crate) const QUIET_WAIT_MS: u64 = 2_000;

/// Each member waits so much longer than the one before it. The first to wait on says that it does
/// not vote, so the others continue, and certify what its vouchers are waiting for.
const STAGGER_MS: u64 = 250;

/// While q others vote: how long it waits for the vouchers of a better snapshot.
const VOUCHERS_WAIT_MS: u64 = 15_000;

/// The same for the content of an agreed one.
const FETCH_WAIT_MS: u64 = 300_000;

/// The next step of a member that has taken its snapshot at a restart point.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Choice {
    /// The app continues with its own files.
    Keep,
    /// Send the app no call, and ask again. With `true`, say meanwhile that the member does not vote.
    Wait(bool),
    /// The same while this snapshot is fetched. Once it is here, discard the own one and rebuild the app.
    Take(Digest, bool),
}

impl Differences {
    /// The step after [`Event::Captured`](super::Event::Captured), once it has waited so many
    /// milliseconds.
    pub fn choose(
        &mut self,
        holdings: &Holdings,
        (seat, peers): (Seat, &[(u8, Claim)]),
        waited: u64,
    ) -> Choice {
        let Some((place, own)) = self.origin.filter(|it| it.0.ordinal >= self.owed()) else {
            return Choice::Keep;
        };
        let members = seat.peers as u64 + 1;
        let turn = |replica: u8| (u64::from(replica) + place.ordinal) % members;
        let is_early = waited < QUIET_WAIT_MS + STAGGER_MS * turn(seat.replica).min(8);
        let is_awaited =
            |(id, it): &&(u8, Claim)| it.votes && !holdings.has_reached(*id, place.ordinal);
        let awaited = peers.iter().filter(is_awaited).count();
        let rank = |snapshot: &Digest| {
            let holders = || holdings.holders(*snapshot);
            (
                holders().count(),
                holders().map(|it| turn(it.replica)).max(),
            )
        };
        let can_have_quorum = holdings
            .at(place)
            .any(|it| rank(&it).0 + awaited >= seat.quorum);
        let is_open = awaited > 0 && (can_have_quorum || self.opposed().is_some());
        let better = match holdings.certified_at(place) {
            Some(_) if holdings.is_certified(own) => None,
            Some(certified) => Some(certified),
            None if is_early && (is_open || rank(&own).0 == 0) => {
                return Choice::Wait(false);
            }
            None => (holdings.at(place))
                .filter(|it| self.opposed().is_some() && holdings.has_correct_holder(*it))
                .filter(|it| rank(it) > rank(&own))
                .max_by_key(rank),
        };
        let Some(better) = better else {
            // A report that is missing may name better files.
            if !is_open || holdings.is_certified(own) {
                self.repaired = self.repaired.max(place.ordinal);
            }
            return Choice::Keep;
        };
        let may_wait = |limit| is_early || (waited < limit && voters(peers) >= seat.quorum);
        match holdings.is_agreed(better) {
            true if may_wait(FETCH_WAIT_MS) => Choice::Take(better, !is_early),
            false if may_wait(VOUCHERS_WAIT_MS) => Choice::Wait(!is_early),
            _ => Choice::Keep,
        }
    }
}
