//! Work on a replica's data that is not part of serving: online backups, exports and recovery.

#![allow(clippy::missing_errors_doc, reason = "the error type says it")]

pub mod backup;
pub mod recover;
