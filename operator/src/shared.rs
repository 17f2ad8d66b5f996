//! Names, Kubernetes objects and small helpers that every stage and the enrolment server use.

pub(crate) mod claim_names;
pub(crate) mod containers;
pub(crate) mod digest;
pub(crate) mod lock;
pub mod names;
pub mod object;
pub mod settings;
