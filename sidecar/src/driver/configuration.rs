//! A driver serves one configuration. This is what it is told about it, and what it leaves to the
//! driver of the next one.

use std::collections::VecDeque;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use byzantine_base::config::App;
use byzantine_consensus::{Approvals, Execution, Members, Outcome, Sequence};
use byzantine_store::differences::SharedDifferences;
use byzantine_store::evidence::EvidenceStore;
use byzantine_store::version_settings::Conversion;
use byzantine_submission::AppHealth;
use byzantine_submission::outcalls::OutcallExchange;
use byzantine_submission::readers::ReaderPort;
use byzantine_submission::reads::ReadPort;
use byzantine_submission::restart_points::DuePoint;
use tokio::sync::{mpsc, watch};

use super::Driver;
use super::adoption::Adoption;
use super::approval::Proposal;
use super::lifecycle::Core;
use crate::transfer::HorizonCommand;

/// How long the links stay open after the end, so that the last ATTEST reaches the others.
const LINGER: Duration = Duration::from_millis(10);

/// The configuration of a driver.
pub(crate) struct ConfigurationParts {
    pub(crate) members: Members,
    pub(crate) proposal: watch::Receiver<Proposal>,
    /// Absent for a guest, and once the service has the latest behavior version.
    pub(crate) adoption: Option<Adoption>,
    /// Where the approvals that the core sees are published.
    pub(crate) approvals: watch::Sender<Approvals>,
    /// Becomes true when a peer has proved that the configuration has ended.
    pub(crate) superseded: watch::Receiver<bool>,
    pub(crate) health: watch::Receiver<AppHealth>,
    /// The data directory, whose format changes with the first RECONFIGURE.
    pub(crate) data: Option<PathBuf>,
    pub(crate) evidence: Option<EvidenceStore>,
    pub(crate) reads: Option<ReadPort>,
    pub(crate) horizon_commands: Option<mpsc::Receiver<HorizonCommand>>,
    pub(crate) backlog: Backlog,
    pub(crate) offers: Option<Offers>,
    pub(crate) due_point: watch::Receiver<Option<DuePoint>>,
    pub(crate) conversion: Option<Conversion>,
    pub(crate) readers: Option<ReaderPort>,
    pub(crate) differences: Arc<SharedDifferences>,
    pub(crate) app_timeout: Duration,
    /// Absent without upstreams.
    pub(crate) outcalls: Option<Arc<OutcallExchange>>,
}

/// The way to the executor for batches that have not committed.
#[derive(Clone)]
pub(crate) struct Offers {
    /// Says which requests have no effect.
    pub(crate) app: App,
    pub(crate) newest: watch::Sender<Option<Execution>>,
}

/// What the executor has been given. It keeps running while drivers change.
#[derive(Default)]
pub(crate) struct Backlog {
    /// The last sequence that was given to it, or waits here.
    pub(super) last: Sequence,
    /// Executions that its queue had no room for.
    pub(super) undelivered: VecDeque<Execution>,
}

/// What outlives a driver.
pub(crate) struct Inheritance {
    pub(crate) outcomes: mpsc::Receiver<(Sequence, Vec<Outcome>)>,
    pub(crate) stop: mpsc::Receiver<()>,
    pub(crate) backlog: Backlog,
}

impl Inheritance {
    /// What the first driver of a process begins with.
    pub(crate) fn first(
        outcomes: mpsc::Receiver<(Sequence, Vec<Outcome>)>,
        stop: mpsc::Receiver<()>,
    ) -> Self {
        Self {
            outcomes,
            stop,
            backlog: Backlog::default(),
        }
    }
}

impl Driver {
    pub(super) fn is_superseded(&self) -> bool {
        self.core == Core::Ended
            || self.replica.ending().is_some()
            || *self.configuration.superseded.borrow()
    }

    /// Closes journal and links. Waiting clients find their replies dropped, and submit again.
    pub(super) fn bequeath(mut self) -> Inheritance {
        // First, so that they find the driver stopped.
        self.inbox.submissions.close();
        std::thread::sleep(LINGER);
        Inheritance {
            outcomes: self.inbox.outcomes,
            stop: self.inbox.stop,
            backlog: self.world.backlog,
        }
    }
}
