//! The state of an adoption: the Deployment that `spec.workloadRef` names, and the recorded progress.
//!
//! `plan::adoption` decides the steps.

mod deployment;
mod record;

pub(crate) use deployment::{ADOPTED_ANNOTATION, Workload};
pub(crate) use record::{KEY, Record, Snapshot, Volume, has_own_service};
