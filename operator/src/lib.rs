//! The Kubernetes operator: a `ByzantineService` becomes replicas that agree.
//!
//! [`crd`] is the resource as Kubernetes stores it. Everything that decides is pure: [`plan`] says
//! what is to be done about what was [`observed`]. What talks to the API server only reads, and
//! does what was decided.

pub mod action;
mod adoption;
pub mod assess;
mod claim_names;
pub mod cluster;
mod containers;
pub mod controller;
mod copies;
pub mod crd;
pub mod digest;
pub mod enrolment;
pub mod environment;
pub mod error;
pub mod facts;
pub mod fleet;
pub mod health;
mod ledgers;
mod listener;
mod lock;
pub mod membership;
pub mod metrics;
pub mod names;
pub mod object;
pub mod observed;
mod operation;
pub mod plan;
pub mod pod;
pub mod program;
pub mod reconcile;
pub mod record;
pub mod refusals;
pub mod render;
pub mod report;
mod resolve;
pub mod revisions;
pub mod settings;
pub mod sidecars;
mod situation;
pub mod sizes;
mod template;
mod upgrade_policy;
