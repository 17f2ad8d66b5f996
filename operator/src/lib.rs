//! The Kubernetes operator: a `ByzantineService` becomes replicas that agree.
//!
//! A reconcile has four stages, each with a module:
//!
//! 1. [`observe`] reads the API server and the sidecars.
//! 2. [`plan`] decides what to change. It is a pure function of the observation.
//! 3. [`apply`] writes the planned [actions](action) to the API server.
//! 4. [`report`] computes the status conditions and the Events.
//!
//! `situation` holds what the plan stage hands to the report stage, and [`render`] builds the
//! objects of a service. [`crd`] is the resource as Kubernetes stores it, [`enrolment`] is the server
//! that pins the sidecars' keys, and [`runtime`] is the process that runs all of this.

pub mod action;
pub mod apply;
pub mod crd;
pub mod enrolment;
pub mod error;
pub mod observe;
pub mod plan;
pub mod render;
pub mod report;
pub mod runtime;
pub mod shared;
mod situation;
