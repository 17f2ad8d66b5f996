//! Stage 1, observe: reads a service's objects from the API server, and the status of its sidecars.
//!
//! [`cluster`] and [`sidecars`] make the requests, and the result is an [`observed::Observed`]. The
//! other modules are pure, and interpret one part of it each. Nothing here writes.

pub(crate) mod adoption;
pub(crate) mod cluster;
pub mod facts;
pub(crate) mod ledger_claims;
pub mod membership;
pub mod observed;
pub mod pod;
pub mod record;
pub mod revisions;
pub(crate) mod sidecar_status;
pub mod sidecars;
pub mod sizes;
