//! Runs the sidecars of a service in the thread of a test, with scripted apps and a paused clock.
//!
//! The sidecars are the ones that ship: gateway, links, consensus, journal, ledger, state transfer
//! and executor, on real sockets and real temporary files. The apps and their supervisor are futures.
//! Time advances only when every task waits, so a timeout costs nothing and never depends on the
//! machine's speed. Keys and retry pauses are still random, so two runs of a test may differ.
//!
//! What needs a process belongs to the acceptance tests: `byz`, the preloaded library, third-party
//! servers, and a kill in the middle of a write to disk.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]
#![allow(missing_docs, reason = "a comment stands where a name does not say it")]

mod app;
mod clock;
mod service;
mod supervisor;

pub use app::{End, Faults, Process, Reply, Request};
pub use clock::run;
pub use service::{Launch, Part, Service};
