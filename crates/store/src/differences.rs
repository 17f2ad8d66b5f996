//! Holds the replica's [`Differences`], and what the other members claim about theirs.
//!
//! The driver tells it how responses compare, the state transfer exchanges the claims, and the
//! executor performs the repairs.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard};
use std::time::Duration;

use byzantine_base::runtime::tasks::lock;
use byzantine_proof::{Digest, Membership, ReplicaId};
use byzantine_recovery::RestartPlace;
use byzantine_recovery::differences::{Choice, Claim, Differences, Event, Holdings, voters};
use byzantine_recovery::directory::Seat;
use tokio::sync::watch;
use tokio::time::Instant;

/// How long a claim counts, since its sender may have stopped.
const LIFETIME: Duration = Duration::from_secs(5);

/// The [`Differences`] of one app version, shared by the driver, the state transfer and the executor.
pub struct SharedDifferences {
    differences: Mutex<Differences>,
    state: Mutex<State>,
    began: Instant,
    /// Changes when the executor waits for the state transfer.
    pub news: watch::Sender<()>,
}

#[derive(Default)]
struct State {
    /// With q. Absent unless the configuration certifies only what a quorum gave.
    seat: Option<(Seat, usize)>,
    claims: BTreeMap<ReplicaId, (Claim, Instant)>,
    holdings: Holdings,
    /// The snapshot that the executor wants in place of its own.
    chosen: Option<Digest>,
    /// The one with which the last choice has ended.
    continued: Option<Digest>,
}

impl Default for SharedDifferences {
    fn default() -> Self {
        Self {
            differences: Mutex::default(),
            state: Mutex::default(),
            began: Instant::now(),
            news: watch::Sender::default(),
        }
    }
}

impl State {
    fn peers(&self) -> Vec<(u8, Claim)> {
        let recent = self.claims.iter().filter(|it| it.1.1.elapsed() < LIFETIME);
        recent.map(|(id, it)| (id.0, it.0.clone())).collect()
    }
}

impl SharedDifferences {
    /// A configuration with rules 89 to 93 begins, while the ledger ends with this call.
    pub fn begin(&self, members: &Membership, replica: ReplicaId, last_call: u64) {
        let seat = Some((seat(members, replica), members.order_quorum()));
        let state = State {
            seat,
            ..State::default()
        };
        let before = std::mem::replace(&mut *lock(&self.state), state);
        if before.seat.is_none() {
            self.tell(Event::Inherited(last_call));
        }
    }

    /// Whether those rules apply.
    pub fn is_active(&self) -> bool {
        lock(&self.state).seat.is_some()
    }

    /// Locks the replica's [`Differences`] until the guard is dropped.
    pub fn lock(&self) -> MutexGuard<'_, Differences> {
        lock(&self.differences)
    }

    /// Passes `event` to the replica's [`Differences`].
    pub fn tell(&self, event: Event) {
        self.lock().observe(event);
    }

    /// The last call at which f+1 members have differed from an app that waits for its repair.
    pub fn opposed(&self) -> Option<u64> {
        self.is_active().then(|| self.lock().opposed())?
    }

    /// Records the latest claim of `member`, and reports a member that stops voting as absent.
    pub fn hear(&self, member: ReplicaId, claim: Claim) {
        let (mut state, votes) = (lock(&self.state), claim.votes);
        let before = state.claims.insert(member, (claim, Instant::now()));
        if !votes && before.is_some_and(|it| it.0.votes) {
            self.tell(Event::Absent(member.0));
        }
    }

    /// The snapshots for which each peer vouches.
    pub fn vouchers(&self) -> BTreeMap<ReplicaId, Vec<Digest>> {
        let peers = lock(&self.state).peers().into_iter();
        peers.map(|(id, it)| (ReplicaId(id), it.vouched)).collect()
    }

    /// Whether this member says that it does not vote, or has stopped saying that it does.
    pub fn is_idle(&self, member: ReplicaId) -> bool {
        let state = lock(&self.state);
        let claim = state.claims.get(&member);
        claim.is_some_and(|(it, at)| !it.votes || at.elapsed() >= LIFETIME)
    }

    /// Whether q other members say that they vote.
    pub fn do_others_serve(&self) -> bool {
        let state = lock(&self.state);
        (state.seat).is_some_and(|(_, quorum)| voters(&state.peers()) >= quorum)
    }

    /// Replaces the known holdings of snapshots, and lets the [`Differences`] review the new ones.
    pub fn set_holdings(&self, holdings: Holdings) {
        self.lock().review(&holdings);
        lock(&self.state).holdings = holdings;
    }

    /// The last call of the newest agreed snapshot of a `Directory` app.
    pub fn newest_agreed(&self) -> Option<u64> {
        lock(&self.state).holdings.newest_agreed()
    }

    /// Whether the latest holdings show `snapshot` as certified.
    pub fn is_certified(&self, snapshot: Digest) -> bool {
        lock(&self.state).holdings.is_certified(snapshot)
    }

    /// Whether q members have a snapshot at this point, and none of those is certified.
    pub fn is_split(&self, point: impl Into<RestartPlace>) -> bool {
        lock(&self.state).holdings.is_split(point.into())
    }

    /// Whether q members have reported some snapshot at this point.
    pub fn has_quorum_at(&self, point: impl Into<RestartPlace>) -> bool {
        lock(&self.state).holdings.has_quorum_at(point.into())
    }

    /// Rule 91: the next step at a restart point. A snapshot that it names is fetched until the next
    /// step, or until [`Self::end_choice`].
    pub fn choose(&self, waited: Duration) -> Choice {
        let mut state = lock(&self.state);
        let choice = state.seat.map_or(Choice::Keep, |(seat, _)| {
            let peers = (seat, &state.peers()[..]);
            (self.lock()).choose(&state.holdings, peers, milliseconds(waited))
        });
        let chosen = match choice {
            Choice::Take(digest, _) => Some(digest),
            _ => None,
        };
        if std::mem::replace(&mut state.chosen, chosen) != chosen {
            self.news.send_replace(());
        }
        choice
    }

    /// The snapshot that the executor wants in place of this replica's own, if any.
    pub fn chosen(&self) -> Option<Digest> {
        lock(&self.state).chosen
    }

    /// The app continues from this snapshot.
    pub fn end_choice(&self, snapshot: Digest) {
        let mut state = lock(&self.state);
        (state.chosen, state.continued) = (None, Some(snapshot));
    }

    /// Whether a snapshot that was fetched for a choice has come too late.
    pub fn is_passed_over(&self, snapshot: Digest) -> bool {
        let state = lock(&self.state);
        ![state.chosen, state.continued].contains(&Some(snapshot))
    }

    /// Rule 93: whether the claim that is sent now asks for a turn.
    pub fn ask_for_turn(&self, votes: bool) -> bool {
        let now = milliseconds(self.began.elapsed());
        self.lock().ask_for_turn(votes, now)
    }

    /// Rule 93: whether the app must be given up now, at this estimate of the agreed time.
    pub fn take_turn(&self, time: u64) -> bool {
        let (state, now) = (lock(&self.state), milliseconds(self.began.elapsed()));
        let take = |(seat, _)| self.lock().take_turn((seat, &state.peers()), now, time);
        state.seat.is_some_and(take)
    }
}

/// The place of a member or a guest.
pub(super) fn seat(members: &Membership, replica: ReplicaId) -> Seat {
    let peers = members.member(replica).map_or(0, |_| members.n() - 1);
    let quorums = (members.weak_quorum(), members.order_quorum());
    Seat::new(replica.0, peers, quorums)
}

fn milliseconds(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}
