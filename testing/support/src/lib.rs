//! What the tests of several crates share: waiting for a condition, and free ports.
//!
//! This crate depends on no other crate of the workspace, so the tests of any of them can use it.

mod ports;
mod waiting;

pub use ports::free_address;
pub use waiting::{Attempt, PATIENCE, eventually, eventually_async};
