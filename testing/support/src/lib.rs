//! What the tests of several crates share: waiting for a condition, free ports, and sample causes.

pub mod causes;
mod ports;
mod waiting;

pub use ports::free_address;
pub use waiting::{Attempt, PATIENCE, eventually, eventually_async};
