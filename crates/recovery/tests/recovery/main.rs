//! The decisions of recovery, under seeded schedules.
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod anchor_search;
mod copies;
mod differences;
mod download;
mod horizon;
mod point_votes;
mod points;
mod restarts;
mod retention;
mod skips;
mod voids;
