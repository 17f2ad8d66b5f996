//! The decisions of a replica's recovery, state transfer and retention.
//!
//! A [`Catalog`] decides which snapshots are used, and [`Retention`] what may be pruned and deleted.
//! [`Offers`] chooses the snapshot to fetch, and a [`Downloader`] the peer for each chunk.
//! [`Rebuild`] orders restores and replays, and a [`RestartSchedule`] places restart points. The sidecar
//! and the simulator both run them. Nothing here uses files, sockets, clocks or randomness.
//!
//! A [`replay::Planner`] decides which calls a replay sends, and a [`directory::Member`] what happens
//! to the files of a `Directory` app. A [`differences::Differences`] decides when an app whose responses
//! differ is repaired.
//! [`key_expiry`] and an [`AnchorSearch`] decide where a bounded ledger begins.

mod anchors;
mod catalog;
mod copies;
pub mod differences;
pub mod directory;
mod disclosure;
mod downloader;
mod horizon;
mod offers;
mod orders;
mod point_votes;
mod rebuild;
mod renewals;
pub mod replay;
mod restart_points;
mod restart_schedule;
mod restore;
mod retention;
mod skips;
mod snapshot_schedule;
mod switch;
mod voids;

pub use anchors::AnchorSearch;
pub use byzantine_status::Position;
pub use catalog::{Catalog, Defect, Snapshot, Trust};
pub use copies::{ChosenCopy, KeptCopy, choose_copy, excuse_outvoted, needs_serving_files};
pub use disclosure::Disclosure;
pub use downloader::{CHUNK_TIMEOUT, Downloader, WINDOW_BYTES, WINDOW_CHUNKS};
pub use horizon::{choose_anchor, key_expiry};
pub use offers::Offers;
pub use orders::{Order, OrderKind};
pub use point_votes::{LastPoint, PointVote, PointVoter, REPAIR_INTERVAL_MS};
pub use rebuild::{Origin, Progress, Rebuild, Restore};
pub use renewals::Renewals;
pub use restart_points::{PointCause, PointFinder, PointRequest};
pub use restart_schedule::{RestartPlace, RestartSchedule};
pub use restore::RestoreFailure;
pub use retention::{
    CERTIFIED_SNAPSHOTS, DirectoryRetention, DirectoryStanding, MAX_SNAPSHOTS, Retention, Standing,
    UNCERTIFIED_SNAPSHOTS,
};
pub use skips::{SkipReport, Skips};
pub use snapshot_schedule::{is_pruned_by_peers, snapshot_due};
pub use switch::{Floor, Pause, dissent, executes, is_outnumbered};
pub use voids::{MAX_VOTED_CALLS, Tally, Vote, Voter};
