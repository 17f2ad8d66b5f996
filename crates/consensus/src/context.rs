//! What every machine may read: settings, keys, the time, the view and the window.

use std::cell::Cell;
use std::time::Duration;

use crate::{
    Config, Members, Notice, Outbox, Rejection, ReplicaId, Result, Sequence, Signed, Statement,
    Time, UnixMillis, View, ensure,
};

/// Only the replica changes it. A machine is lent it, and can add to the outbox or ask for a turn.
pub(crate) struct Context {
    pub(crate) config: Config,
    pub(crate) members: Members,
    pub(crate) out: Outbox,
    pub(crate) time: Time,
    /// The view that this replica is in, or left for.
    pub(crate) view: View,
    /// The end of the certified log.
    pub(crate) certified: Sequence,
    /// Whether this replica may vote: not while it abstains, and not as a guest.
    pub(crate) votes: bool,
    /// The earliest moment that a machine waited for in this turn.
    wake: Cell<Duration>,
}

impl Context {
    pub(crate) fn new(config: Config, members: Members, now: Time) -> Self {
        Self {
            members,
            config,
            out: Outbox::default(),
            time: now,
            view: View(0),
            certified: Sequence(0),
            votes: true,
            wake: Cell::new(now.monotonic),
        }
    }

    pub(crate) fn begin_turn(&mut self, now: Time) {
        self.time = now;
        self.wake.set(Duration::MAX);
    }

    /// The monotonic clock.
    pub(crate) const fn now(&self) -> Duration {
        self.time.monotonic
    }

    /// Whether a moment has come. If not, a turn is due then; so no machine keeps timers.
    pub(crate) fn has_come(&self, moment: Duration) -> bool {
        if moment > self.now() {
            self.wake_at(moment);
        }
        moment <= self.now()
    }

    /// Whether a timestamp is at most the clock bound ahead. If not, a turn is due when it will be.
    pub(crate) fn is_within_bound(&self, time: UnixMillis) -> bool {
        let latest = self.time.unix.after(self.config.clock_bound);
        let excess = Duration::from_millis(time.0.saturating_sub(latest.0));
        self.has_come(self.now().saturating_add(excess))
    }

    pub(crate) fn wake_at(&self, moment: Duration) {
        self.wake.set(self.wake.get().min(moment));
    }

    pub(crate) fn wake(&self) -> Duration {
        self.wake.get()
    }

    pub(crate) const fn own(&self) -> ReplicaId {
        self.config.replica
    }

    pub(crate) fn is_member(&self) -> bool {
        self.members.includes(self.own())
    }

    pub(crate) fn primary(&self) -> ReplicaId {
        self.view.primary(self.members.n)
    }

    pub(crate) fn is_primary(&self) -> bool {
        self.primary() == self.own()
    }

    pub(crate) fn sign<T: Statement>(&self, body: T) -> Signed<T> {
        self.members.sign(self.own(), body)
    }

    /// Half a second, unless T is set otherwise.
    pub(crate) fn short_timeout(&self) -> Duration {
        self.config.request_timeout / 4
    }

    /// The window's last sequence.
    pub(crate) fn last(&self) -> Sequence {
        self.certified + self.config.window
    }

    /// Rule 23: whether votes for a sequence are kept. Late ones are common, and no rejection.
    pub(crate) fn in_window(&self, sequence: Sequence) -> Result<bool> {
        ensure(sequence <= self.last(), Rejection::OutsideWindow)?;
        Ok(sequence > self.certified)
    }

    pub(crate) fn tell(&self, notice: Notice) {
        self.out.act(|world| {
            world.tell(notice);
            Ok(())
        });
    }

    pub(crate) fn equivocated(&self, member: ReplicaId, sequence: Sequence, kind: &'static str) {
        self.tell(Notice::Equivocated(member, sequence));
        self.tell(Notice::Rejected(member, Rejection::Equivocation, kind));
    }
}
