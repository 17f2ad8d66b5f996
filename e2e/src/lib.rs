//! The harness of the end-to-end tests, which use a Kubernetes cluster through its API.
//!
//! Everything goes through `kubectl` and `helm` with the context that was given, so the same
//! tests run on kind and on any other cluster that has the images. What cannot be done from
//! outside (killing one process in a container without a shell) does a pod of `byzantine-e2e-tool`.
//! The tests on several nodes need kind, and reach its nodes through Docker.
//! Nothing here sleeps where it can wait for an event, and whatever is not as it should be ends the
//! test with a panic that says what was seen.

#![allow(
    missing_docs,
    clippy::missing_errors_doc,
    reason = "nobody else links this: a comment stands where a name does not say it"
)]

pub mod argo;
pub mod chart;
pub mod cluster;
pub mod command;
mod consent;
pub mod customer;
pub mod dns;
pub mod endpoint;
pub mod forward;
pub mod injector;
pub mod kind;
pub mod namespace;
pub mod node;
pub mod payer;
pub mod proxy;
pub mod replicas;
pub mod service;

pub use cluster::Cluster;
pub use customer::Customer;
pub use namespace::Namespace;
pub use service::Service;
