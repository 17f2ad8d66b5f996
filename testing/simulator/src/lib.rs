//! The whole protocol in one thread: seeded worlds in virtual time, liars, broken disks, checkers.
//!
//! The production core, journal and recovery decisions run unmodified, over everything that can go
//! wrong. A run is a function of its options, so a seed is a reproduction.
//! `docs/internals/testing.md` tells how to use it.

#![allow(
    missing_docs,
    clippy::missing_errors_doc,
    reason = "nobody else links this: a comment stands where a name does not say it"
)]

pub mod adversary;
pub mod app;
pub mod authority;
pub mod blobs;
pub mod check;
pub mod client;
pub mod command;
pub mod directory;
pub mod disk;
pub mod executor;
pub mod fault;
pub mod journal;
pub mod ledger;
pub mod log;
pub mod member;
pub mod network;
pub mod node;
pub mod outcalls;
pub mod pages;
pub mod plan;
pub mod random;
pub mod restart_points;
pub mod roster;
pub mod say;
pub mod schedules;
pub mod seeds;
pub mod selection;
pub mod signers;
pub mod snapshots;
mod split;
pub mod tally;
pub mod trace;
pub mod transfer;
pub mod world;

pub use adversary::AttackKind;
pub use check::Violation;
pub use fault::{Fault, Faults};
pub use plan::Options;
pub use world::{Report, run};
