//! Names, Kubernetes objects and small helpers that every stage and the enrolment server use.

pub(crate) mod containers;
pub(crate) mod digest;
pub(crate) mod lock;
pub mod object;
pub(crate) mod quotation;
pub mod settings;

pub(crate) use byzantine_resource::claim_names;
pub use byzantine_resource::names;
