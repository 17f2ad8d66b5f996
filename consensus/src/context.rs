//! What every machine may read: settings, keys, the time, the view and the window.

use std::cell::Cell;
use std::time::Duration;

use crate::{Config, Members, Rejection, ReplicaId, Sequence, Signed, Statement, Time, View};

/// Only the replica changes it; machines are lent it.
pub(crate) struct Context {
    pub(crate) config: Config,
    pub(crate) members: Members,
    pub(crate) now: Time,
    /// The view that this replica is in, or left for.
    pub(crate) view: View,
    /// The end of the certified log.
    pub(crate) certified: Sequence,
    /// Whether this replica may vote: not while it abstains.
    pub(crate) votes: bool,
    /// The earliest moment that a machine waited for in this turn.
    wake: Cell<Duration>,
}

impl Context {
    pub(crate) const fn new(config: Config, members: Members, now: Time) -> Self {
        Self {
            config,
            members,
            now,
            view: View(0),
            certified: Sequence(0),
            votes: true,
            wake: Cell::new(now.monotonic),
        }
    }

    pub(crate) fn begin_turn(&mut self, now: Time) {
        self.now = now;
        self.wake.set(Duration::MAX);
    }

    /// Whether a moment has come. If not, a turn is due then; so no machine keeps timers.
    pub(crate) fn has_come(&self, moment: Duration) -> bool {
        if moment > self.now.monotonic {
            self.wake_at(moment);
        }
        moment <= self.now.monotonic
    }

    /// The same for a wait of which `waited` is over.
    pub(crate) fn has_lasted(&self, waited: Duration, timeout: Duration) -> bool {
        self.has_come(self.now.monotonic + timeout.saturating_sub(waited))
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

    pub(crate) fn primary(&self) -> ReplicaId {
        self.members.primary(self.view)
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
    pub(crate) fn in_window(&self, sequence: Sequence) -> Result<bool, Rejection> {
        if sequence > self.last() {
            return Err(Rejection::OutsideWindow);
        }
        Ok(sequence > self.certified)
    }
}
