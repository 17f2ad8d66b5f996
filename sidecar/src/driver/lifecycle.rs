//! The three state machines of a driver's life: its startup, its core, and its shutdown.
//!
//! They are independent of each other. For example, a replica that is still starting can be told to
//! stop while a state transfer has suspended its core.

use std::time::Instant;

use super::rejoining::Rejoining;

/// What a replica still waits for after its start. The two waits end in either order.
#[derive(Debug)]
pub(super) enum Startup {
    /// It waits both to catch up and for its peers to reach it.
    Starting(Rejoining),
    /// It lags, so it sends clients to other gateways, which respond sooner.
    CatchingUp,
    /// Its peers have not reached it yet, so it is not ready.
    Rejoining(Rejoining),
    Complete,
}

/// Whether the consensus core takes turns.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Core {
    Running,
    /// A state transfer appends to the ledger without it.
    Suspended,
    /// That transfer has reached the end of the configuration, so the core never resumes.
    Ended,
}

/// How far a graceful stop has come. It only moves down this list, and may skip `Draining`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Shutdown {
    NotRequested,
    /// The gateway is closing its connections. Their requests are still accepted.
    Draining,
    /// New requests are refused. The replica votes on while its peers need it.
    Stopping,
    /// The core was told of the stop at this time, so a primary hands over its view.
    Leaving(Instant),
}

impl Startup {
    pub(super) fn new(catches_up: bool, rejoining: Option<Rejoining>) -> Self {
        match (catches_up, rejoining) {
            (true, Some(rejoining)) => Self::Starting(rejoining),
            (true, None) => Self::CatchingUp,
            (false, Some(rejoining)) => Self::Rejoining(rejoining),
            (false, None) => Self::Complete,
        }
    }

    pub(super) const fn is_catching_up(&self) -> bool {
        matches!(self, Self::Starting(_) | Self::CatchingUp)
    }

    pub(super) const fn is_rejoining(&self) -> bool {
        matches!(self, Self::Starting(_) | Self::Rejoining(_))
    }

    pub(super) fn end_catching_up(&mut self) {
        *self = match std::mem::replace(self, Self::Complete) {
            Self::Starting(rejoining) | Self::Rejoining(rejoining) => Self::Rejoining(rejoining),
            Self::CatchingUp | Self::Complete => Self::Complete,
        };
    }

    /// Ends the wait for the peers, if there is one and `is_done` says so.
    pub(super) fn end_rejoining_if(&mut self, is_done: impl FnOnce(&mut Rejoining) -> bool) {
        if let Self::Starting(rejoining) | Self::Rejoining(rejoining) = self
            && is_done(rejoining)
        {
            *self = Self::new(self.is_catching_up(), None);
        }
    }
}

impl Core {
    pub(super) const fn is_suspended(self) -> bool {
        !matches!(self, Self::Running)
    }

    pub(super) fn suspend(&mut self) {
        if *self == Self::Running {
            *self = Self::Suspended;
        }
    }
}

impl Shutdown {
    /// Whether the driver was told to finish what it has accepted.
    pub(super) const fn is_stopping(self) -> bool {
        matches!(self, Self::Stopping | Self::Leaving(_))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn waits(startup: &Startup) -> (bool, bool) {
        (startup.is_catching_up(), startup.is_rejoining())
    }

    #[test]
    fn the_two_waits_of_a_start_end_in_either_order() {
        let starting = || Startup::new(true, Some(Rejoining::default()));
        let (mut caught_up, mut reached) = (starting(), starting());
        reached.end_rejoining_if(|_| false);
        assert_eq!(waits(&reached), (true, true));
        reached.end_rejoining_if(|_| true);
        caught_up.end_catching_up();
        assert_eq!(
            (waits(&reached), waits(&caught_up)),
            ((true, false), (false, true))
        );
        reached.end_catching_up();
        caught_up.end_rejoining_if(|_| true);
        assert_eq!([waits(&reached), waits(&caught_up)], [(false, false); 2]);
    }
}
