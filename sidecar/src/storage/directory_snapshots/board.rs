//! What the parts of a sidecar, and the members, tell each other about restart points.
//!
//! The executor posts [`Facts`]. From those and the peers' stances, one task derives this member's
//! [`Stance`], which the state transfer sends to the others. Nothing here is stored.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::time::{Duration, Instant};

use borsh::{BorshDeserialize, BorshSerialize};
use byzantine_proof::{Digest, Membership, ReplicaId};
use byzantine_recovery::{LastPoint, SkipStance, Skips};
use byzantine_status::PointStatus;
use tokio::sync::watch;

use super::skipped::MAX_RUNS;
use super::{Kept, RestartPoint};
use crate::message::point_request::Signed;
use crate::runtime::tasks::lock;

/// How long a stance counts, since its sender may have stopped.
const LIFETIME: Duration = Duration::from_secs(5);

/// The board of one replica.
#[derive(Default)]
pub(crate) struct Board {
    pub(crate) facts: watch::Sender<Facts>,
    pub(crate) stance: watch::Sender<Stance>,
    pub(crate) peers: watch::Sender<Peers>,
    status: Mutex<Option<PointStatus>>,
}

/// Where this replica stands.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Facts {
    /// The last restart point that the app has reached, or that has been requested.
    pub(crate) last_point: LastPoint,
    /// The last call that is meant for the app.
    pub(crate) last_call: u64,
    /// The call at which the last replay has differed.
    pub(crate) differs_at: Option<u64>,
    /// Whether a restore waits, because the files cannot be copied.
    pub(crate) lacks_space: bool,
    /// The kept files or the snapshot that the administrator has approved.
    pub(crate) approved: Option<Digest>,
    /// The copy on which the app should be started as a trial, and the point at which.
    pub(crate) to_try: Option<(Digest, RestartPoint)>,
    /// The copy of the last trial, and whether the app came up.
    pub(crate) tried: Option<(Digest, bool)>,
    /// The last adoption that this process has found in the log.
    pub(crate) adopted: Option<(Digest, RestartPoint)>,
    pub(crate) stop: Option<Stop>,
    /// The call that a stop of the whole service wants in a snapshot.
    pub(crate) stop_covers: Option<u64>,
}

/// How far a sidecar that was told to stop has come.
#[derive(Debug, Clone, Copy, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub(crate) enum Stop {
    Draining,
    Drained,
}

/// What one member tells the others.
#[derive(Debug, Clone, Default, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub(crate) struct Stance {
    pub(crate) app: Condition,
    /// The last call of its newest snapshot, and the digest.
    pub(crate) newest: Option<(u64, Digest)>,
    pub(crate) stop: Option<Stop>,
    pub(crate) skips: SkipStance,
    pub(crate) signed: Option<Signed>,
    /// While its replay differs: its kept files, and the first acknowledged write that they lack.
    pub(crate) kept: Option<(Kept, Option<u64>)>,
}

/// The condition of a member's app.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub(crate) enum Condition {
    #[default]
    Starting,
    Serving,
    /// Its replay differs.
    Differs,
    /// Its restore waits until other members serve.
    LacksSpace,
}

/// The stances of the other members.
#[derive(Debug, Clone, Default)]
pub(crate) struct Peers {
    /// This replica, f+1 and q; absent while no state transfer serves this store.
    seat: Option<(ReplicaId, usize, usize)>,
    stances: BTreeMap<ReplicaId, (Stance, Instant)>,
}

impl Board {
    pub(crate) fn facts(&self) -> Facts {
        *self.facts.borrow()
    }

    /// Changes the facts. The last call changes with every batch, and wakes nobody.
    pub(crate) fn post(&self, change: impl FnOnce(&mut Facts)) {
        self.facts.send_if_modified(|facts| {
            let before = *facts;
            change(facts);
            let last_call = facts.last_call;
            *facts
                != Facts {
                    last_call,
                    ..before
                }
        });
    }

    /// Rule 83: asks what the other members' stances mean for skipping.
    pub(crate) fn skips(&self, ask: impl FnOnce(&Skips<'_>) -> bool) -> bool {
        self.peers.borrow().skips().is_some_and(|it| ask(&it))
    }

    pub(crate) fn status(&self) -> Option<PointStatus> {
        let mut status = lock(&self.status).clone()?;
        status.last_call = self.facts().last_call;
        Some(status)
    }

    pub(crate) fn set_status(&self, status: PointStatus) {
        *lock(&self.status) = Some(status);
    }
}

impl Stance {
    /// Whether it asks nothing of the others. Members exchange stances only while one does, so those
    /// of earlier releases rarely get any.
    pub(crate) fn is_idle(&self) -> bool {
        matches!(self.app, Condition::Starting | Condition::Serving)
            && self.stop.is_none()
            && self.signed.is_none()
            && self.skips.supports.is_none()
            && self.skips.skipped.is_empty()
    }

    /// Whether it is within the limits, and signed by its sender.
    pub(crate) fn is_valid(&self, sender: ReplicaId, of: &Membership) -> bool {
        let is_copy = |it: &Kept| it.summary.is_copy() && it.summary.is_valid();
        self.skips.skipped.len() <= MAX_RUNS
            && self.kept.as_ref().is_none_or(|it| is_copy(&it.0))
            && self.signed.as_ref().is_none_or(|it| it.is_by(sender, of))
    }
}

impl Peers {
    /// Nobody has said anything in this configuration yet.
    pub(crate) fn of(members: &Membership, replica: ReplicaId) -> Self {
        Self {
            seat: Some((replica, members.weak_quorum(), members.order_quorum())),
            stances: BTreeMap::new(),
        }
    }

    pub(crate) fn insert(&mut self, member: ReplicaId, stance: Stance) {
        self.stances.insert(member, (stance, Instant::now()));
    }

    /// The stances that still count.
    pub(crate) fn all(&self) -> impl Iterator<Item = (ReplicaId, &Stance)> {
        let recent = self.stances.iter();
        let recent = recent.filter(|(_, (_, at))| at.elapsed() < LIFETIME);
        recent.map(|(id, (stance, _))| (*id, stance))
    }

    pub(crate) fn count(&self, says: impl Fn(&Stance) -> bool) -> usize {
        self.all().filter(|(_, it)| says(it)).count()
    }

    fn skips(&self) -> Option<Skips<'_>> {
        let (_, weak_quorum, quorum) = self.seat?;
        let stances = self.all().map(|(_, it)| &it.skips);
        Some(Skips::new(stances, (weak_quorum, quorum)))
    }

    /// Rule 84: whether this replica may replace files that it cannot copy. The first f+1 members
    /// try their replays, and the others follow once so many serve. An only member never may.
    pub(crate) fn allows_loss_of_files(&self) -> bool {
        self.seat.is_some_and(|(replica, weak_quorum, quorum)| {
            (usize::from(replica.0) < weak_quorum && weak_quorum < quorum)
                || self.count(|it| it.app == Condition::Serving) >= weak_quorum
        })
    }
}
