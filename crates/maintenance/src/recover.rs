//! Recovery from a lost quorum, in steps that each run where their files are.
//!
//! 1. [`Report::inspect`] reads one stopped replica, which may have no data, and gives it new keys.
//!    Before that, [`Survivor::keep_files`] copies the files of a `Directory` app.
//! 2. [`Plan::decide`] is a function of all reports, so each administrator can repeat it.
//! 3. [`prepare`] builds a replica's new data beside the old, from the [`Survivor`]s that it can read.
//! 4. [`complete`] erases the old keys, sets the old data aside, and puts the new in its place.
//!
//! Each step can be interrupted and repeated. No sidecar starts between the last two. All of them block.

mod agreement;
mod app_data;
mod app_files;
mod assemble;
mod bodies;
mod confirmation;
mod copies;
mod error;
mod files;
mod holdings;
mod install;
mod pins;
mod plan;
mod pod;
mod report;
mod snapshots;
mod sources;
mod survivor;

use std::path::{Path, PathBuf};

use byzantine_base::config::StateKind;
use byzantine_config::Config;
use byzantine_proof::{Chain, Digest, Membership, ReplicaId};
use byzantine_store::behavior_record;
pub use error::RecoveryError;
pub use install::{abandon, complete, is_prepared, prepare};
pub use plan::Plan;
pub(crate) use plan::renews_randomness;
pub use pod::Pod;
pub use report::{MAX_REPORT_BYTES, Report};
pub use survivor::Survivor;

type Result<T> = std::result::Result<T, RecoveryError>;

/// What an administrator knows of the service without trusting any replica.
#[derive(Debug, Clone)]
pub struct Service {
    /// Configuration 0, which accepts the earlier recoveries.
    first: Chain,
    state: StateKind,
    /// The pins that a new replica would take from beside the secret.
    beside_secret: pins::Pins,
    /// By replica, the incarnation of a member that continues on another volume.
    incarnations: Vec<u64>,
}

/// Where one replica's files are.
#[derive(Debug, Clone)]
pub struct Site {
    replica: ReplicaId,
    keys: PathBuf,
    data: PathBuf,
}

impl Service {
    /// The one that begins with the configuration 0 of `first`, and has this state type.
    pub fn new(first: &Chain, state: StateKind) -> Self {
        let first = first.at(0);
        Self {
            first: Chain::new(first.membership().clone(), first.http().clone()),
            state,
            beside_secret: Vec::new(),
            incarnations: Vec::new(),
        }
    }

    /// The one of a sidecar's configuration. `first` is the membership of epoch 0.
    pub fn configured(config: &Config, first: Membership) -> Result<Self> {
        let http = behavior_record::of(config)?.http_settings(&config.http);
        let shared = config.app.secret.parent().unwrap_or(Path::new("."));
        Ok(Self {
            beside_secret: pins::read(shared, &pins::BESIDE_SECRET)?,
            ..Self::new(&Chain::new(first, http), config.app.state.kind)
        })
    }

    /// Accepts the earlier recoveries with these digests.
    #[must_use]
    pub fn accepting(self, digests: impl IntoIterator<Item = Digest>) -> Self {
        let first = self.first.accepting(digests);
        Self { first, ..self }
    }

    fn membership(&self) -> &Membership {
        self.first.current().membership()
    }
}

impl Site {
    /// A replica's number, its key directory and its data directory. Neither has to exist.
    pub const fn new(replica: ReplicaId, keys: PathBuf, data: PathBuf) -> Self {
        Self {
            replica,
            keys,
            data,
        }
    }
}
