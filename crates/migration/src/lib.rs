//! Converts the data of release `ab6b100` to the current format.
//!
//! 1. [`old`] reads the history: the longest certified ledger, then what the journals add to it.
//! 2. `translate` rewrites it as a current log with the same sequences, times and ordinals.
//! 3. A quorum cosigns that log, each replica in an [`Offer`].
//! 4. `stage` writes each new ledger beside the old one, and reads it back.
//! 5. `files` moves the originals aside and puts the new ledger in their place.
//!
//! Every step is a function of the originals, so a migration that was interrupted is run again
//! from the start. [`migrate_service`] does this for all replicas at once, [`migrate_volume`] for
//! one replica that exchanges offers with the others.
//!
//! The new log differs from any other only in a replay: each migrated request carries its original
//! seed and host (`crates/base/src/message/legacy/migrated.rs`). The new leaves need a new origin,
//! or a replica would sign two trees of one size. Each replica therefore swaps its vote key and
//! cosigner key, which yields a membership that all can derive without a further round.

#![allow(
    clippy::missing_errors_doc,
    reason = "every function fails with a MigrationError, whose message gives the cause"
)]

mod error;
mod files;
mod membership;
mod offer;
pub mod old;
mod progress;
mod service;
mod stage;
mod translate;
mod volume;

use std::time::Duration;

use byzantine_proof::{FieldNames, Membership};

pub use error::MigrationError;
pub use files::{KEPT, ReplicaPaths};
pub use offer::Offer;
pub use progress::Report;
pub use service::migrate_service;
pub use volume::{Volume, VolumeState, migrate_volume};

type Result<T> = std::result::Result<T, MigrationError>;

/// The settings that the service had under the old release, as far as its data does not show them.
#[derive(Debug, Clone)]
pub struct Settings {
    /// `spec.http.keyRetention`.
    pub key_retention: Duration,
    /// `spec.http.dropRequestHeaders`.
    pub dropped_request_headers: FieldNames,
}

/// The result of a migration.
#[derive(Debug, Clone)]
pub struct Migrated {
    /// The membership that signs the new log.
    pub membership: Membership,
    /// The number of sequences in the log.
    pub sequences: u64,
    /// The ordinal of its last app call.
    pub calls: u64,
    /// The agreed time of its first call in milliseconds since 1970, if it has one.
    pub first_call_time: Option<u64>,
}
