//! Holds the replica's [`Member`], which makes all decisions about a `Directory` app.
//!
//! The executor performs the member's steps on the app and its files. A separate task performs the
//! member's duties and publishes its [`PointReport`], which the state transfer exchanges with the
//! peers.

use std::sync::{Mutex, MutexGuard};
use std::time::Duration;

use byzantine_base::runtime::tasks::lock;
use byzantine_recovery::directory::{Event, Member, View};
use byzantine_status::PointStatus;
use tokio::sync::watch;
use tokio::time::Instant;

use super::{DirectorySnapshots, Peers, PointReport};

/// One replica's [`Member`] and point reports, shared by the executor, the state transfer and the
/// member's task.
#[derive(Default)]
pub struct PointState {
    member: Mutex<Member>,
    /// The time up to which the member has received [`Event::Elapsed`].
    told_until: Mutex<Option<Instant>>,
    /// Changes when the member may have something else to report.
    pub news: watch::Sender<()>,
    /// The latest report of this replica, for sending to the peers.
    pub own_report: watch::Sender<PointReport>,
    /// The latest report from each of the other members.
    pub peers: watch::Sender<Peers>,
    status: Mutex<Option<PointStatus>>,
}

impl PointState {
    /// Locks the [`Member`], which first learns how much time has passed since the last call.
    pub fn member(&self) -> MutexGuard<'_, Member> {
        let (mut member, now) = (lock(&self.member), Instant::now());
        let mut until = lock(&self.told_until);
        let until = until.get_or_insert(now);
        let passed = u64::try_from(now.duration_since(*until).as_millis()).unwrap_or_default();
        *until += Duration::from_millis(passed);
        member.observe(Event::Elapsed(passed));
        member
    }

    /// Passes an event to the member and notifies `news`. An event that only advances the last call
    /// notifies nobody, because every batch causes one.
    pub fn tell(&self, event: Event) {
        let mut member = self.member();
        let is_routine = matches!(event, Event::Ordered(point, _) if point == member.last_point());
        member.observe(event);
        self.news.send_if_modified(|()| !is_routine);
    }

    pub(crate) fn status(&self) -> Option<PointStatus> {
        let mut status = lock(&self.status).clone()?;
        status.last_call = self.member().last_call();
        Some(status)
    }

    /// Publishes what the replica's status shows about restart points.
    pub fn set_status(&self, status: PointStatus) {
        *lock(&self.status) = Some(status);
    }
}

impl DirectorySnapshots {
    /// The member's view of the store and of the peers' point reports. The caller adds the ledger,
    /// the app's health and the administrator's orders.
    pub fn view(&self) -> View {
        let mut view = View::default();
        {
            let peers = self.point_state.peers.borrow();
            view.seat = peers.seat;
            view.peers = peers.all().map(|(id, it)| (id.0, it.report(id))).collect();
        }
        view.certified = self.certified_ordinal();
        view.skips.restarted = self.newest().map_or(0, |it| it.ordinal);
        // Read the support before the skipped points, so that a point that is skipped meanwhile is
        // not missed.
        view.skips.supports = self.gave_up_at();
        let runs = |it: &std::ops::RangeInclusive<u64>| (*it.start(), *it.end());
        view.skips.skipped = self.skipped_points().runs().iter().map(runs).collect();
        view.kept = self.kept_copy();
        view
    }
}
