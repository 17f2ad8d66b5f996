//! The three state machines of a driver's life: its startup, its core, and its shutdown.
//!
//! They are independent of each other. For example, a replica that is still starting can be told to
//! stop while a state transfer has suspended its core.

use tokio::time::Instant;

use super::rejoining::Rejoining;

/// What a replica still waits for after its start. The two waits end in either order.
#[derive(Debug)]
pub(super) struct Startup {
    /// It lags, so it sends clients to other gateways, which respond sooner.
    pub(super) is_catching_up: bool,
    /// Its peers have not reached it yet, so it is not ready.
    pub(super) rejoining: Option<Rejoining>,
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
