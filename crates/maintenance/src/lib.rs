//! Work on a replica's data that is not part of serving: online backups, exports and recovery.

#![allow(
    clippy::missing_errors_doc,
    reason = "the error's type says it; what it does not say stands in the text"
)]

pub mod backup;
pub mod recover;
