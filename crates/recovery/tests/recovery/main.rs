//! The decisions of recovery, under seeded schedules.
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod anchor_search;
mod download;
mod horizon;
mod restarts;
mod retention;
mod voids;
