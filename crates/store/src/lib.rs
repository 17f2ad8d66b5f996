//! What a replica stores on disk: the journal, the ledger, large bodies, snapshots, keys.

#![allow(clippy::missing_errors_doc, reason = "the error type says it")]

pub mod app_volume;
pub mod archive;
pub mod behavior_record;
pub mod blobs;
pub mod configurations;
pub mod differences;
pub mod directory;
pub mod directory_snapshots;
pub mod disk_space;
pub mod evidence;
pub mod growth;
mod handed_over;
pub mod inputs_record;
pub mod journal;
pub mod keystore;
pub mod ledger;
pub mod ledger_archive;
pub mod ledger_copy;
pub mod leftovers;
pub mod orders;
mod pins;
pub mod purge;
pub mod quarantine;
pub mod reader_record;
pub mod record;
pub mod replay_settings;
pub mod restart_record;
pub mod scrub;
pub mod serving_record;
pub mod snapshots;
pub mod version_settings;
pub mod versions;
pub mod void_log;

pub use handed_over::handed_over;
pub use serving_record::{StopRecord, has_served_files};
