//! Starts, calls and stops instances of the app, as a replica would.

pub(super) mod added_requests;
pub(super) mod instance;
pub(super) mod listing;
pub(super) mod orphans;
pub(super) mod outcall_log;
pub(super) mod private_files;
pub(super) mod progress;
pub(super) mod reader_options;
pub(super) mod recorder;
pub(super) mod recording;
pub(super) mod rounds;
pub(super) mod settings;
pub(super) mod sidecar;
pub(super) mod trial;
