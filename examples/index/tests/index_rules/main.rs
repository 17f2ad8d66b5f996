//! The rules of the index, with requests as a sidecar sends them.
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod evidence;
mod input;
mod process;
mod recoveries;
mod reports;
#[allow(dead_code, reason = "the tests of the evidence crate use the rest")]
#[path = "../../../../crates/evidence/tests/evidence/service.rs"]
mod service;
mod world;
