//! What a replica stores on disk, except for the journal: the ledger, large bodies, snapshots, keys.

pub(crate) mod app_volume;
pub(crate) mod archive;
mod behavior_record;
pub mod blobs;
pub(crate) mod conduct;
pub mod configurations;
pub mod directory;
pub mod directory_snapshots;
pub mod disk_space;
pub(crate) mod evidence;
pub(crate) mod growth;
mod handed_over;
pub(crate) mod inputs_record;
pub mod keystore;
pub mod ledger;
pub mod ledger_archive;
pub mod ledger_copy;
pub(crate) mod leftovers;
pub mod point_orders;
pub(crate) mod purge;
pub(crate) mod quarantine;
pub(crate) mod reader_record;
mod record;
pub mod replay_settings;
pub(crate) mod restart_record;
pub(crate) mod scrub;
pub(crate) mod serving_record;
pub mod snapshots;
pub mod version_settings;
pub(crate) mod versions;
pub mod void_approval;
pub(crate) mod void_log;

pub use handed_over::handed_over;
pub use serving_record::{StopRecord, has_served_files};
