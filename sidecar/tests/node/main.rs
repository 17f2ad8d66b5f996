//! The parts of a node together: links, ledger, metrics, and whole sidecars.

#![allow(
    clippy::unwrap_used,
    reason = "a failed unwrap fails the test, as it should"
)]

mod adopting;
mod backup;
mod causes;
mod enrolling;
mod horizon;
mod ledger;
mod links;
mod metrics;
mod power_loss;
mod reconfiguring;
mod restarts;
mod service;
mod support;
mod warnings;
