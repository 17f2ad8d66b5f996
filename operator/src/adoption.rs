//! Taking over a Deployment: what is carried over, what is refused, and the record of the progress.
//!
//! The steps are planned in `plan/adoption.rs` and `plan/adoption/release.rs`.

mod checks;
mod record;
mod services;
mod workload;

pub(crate) use checks::admit;
pub(crate) use record::{Record, Snapshot, Volume};
pub(crate) use services::{Route, has_own_service, route};
pub(crate) use workload::Workload;
