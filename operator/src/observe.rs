//! Stage 1, observe: reads a service's objects from the API server, and the status of its sidecars.
//!
//! [`cluster`] and [`sidecars`] make the requests, and the result is an [`observed::Observed`]. The
//! other modules are pure, and interpret one part of it each. Nothing here changes an object.

pub(crate) mod adoption;
pub(crate) mod cluster;
pub mod facts;
mod first_secret;
pub(crate) mod ledger_claims;
pub(crate) mod membership;
pub(crate) mod network_policies;
pub mod observed;
pub(crate) mod pod;
pub mod record;
mod relay;
pub(crate) mod revisions;
pub(crate) mod sidecars;
pub(crate) mod sizes;
