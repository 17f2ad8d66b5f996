//! Rule 81: a stop of the whole service ends with a restart point, so the next start needs no replay.

use super::{Condition, Event, Member, Stop, View};

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) struct Stopping {
    stage: Stop,
    /// The call that must be in the snapshot.
    covering: Option<u64>,
    /// The milliseconds since there last was a reason to wait.
    idle: u64,
}

impl Stopping {
    pub(super) const fn observe(&mut self, event: Event) {
        match event {
            Event::Drained => (self.stage, self.idle) = (Stop::Drained, 0),
            Event::Elapsed(time) => self.idle = self.idle.saturating_add(time),
            _ => {}
        }
    }

    pub(super) const fn stage(&self) -> Stop {
        self.stage
    }

    pub(super) const fn covering(&self) -> Option<u64> {
        self.covering
    }
}

impl Member {
    /// The sidecar was told to stop, and its app's last stop has not failed.
    pub fn begin_stop(&mut self, view: &View) {
        self.stopping = (view.can_request && self.is_settled(view)).then_some(Stopping {
            stage: Stop::Draining,
            covering: None,
            idle: 0,
        });
    }

    /// After [`Event::Drained`]: whether there is no last point to wait for. It waits `patience`
    /// milliseconds for a quorum that stops too, and as long for its snapshot's certificate.
    pub fn may_stop(&mut self, view: &View, patience: u64) -> bool {
        let (Some(stopping), Some(seat)) = (&mut self.stopping, view.seat) else {
            return true;
        };
        if view.app != Condition::Serving || stopping.idle >= patience {
            return true;
        }
        let covering = stopping.covering.unwrap_or(self.last_call);
        let is_together = view.count(|it| it.stop.is_some()) + 1 >= seat.quorum;
        let skipped = view.skips.skipped.last().map(|(_, last)| *last);
        if is_together && view.count(|it| it.stop == Some(Stop::Draining)) > 0 {
            stopping.idle = 0;
        } else if view.certified.unwrap_or(0) >= covering || skipped >= Some(covering) {
            return true;
        } else if view.skips.restarted < covering
            && (is_together || self.last_point.ordinal() >= covering)
        {
            (stopping.covering, stopping.idle) = (Some(covering), 0);
        }
        false
    }
}
