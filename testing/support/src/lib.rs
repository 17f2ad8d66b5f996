//! What the tests of several crates share: waiting for a condition, free ports, and samples.

pub mod causes;
pub mod lies;
pub mod members;
mod ports;
mod settings;
mod waiting;

pub use ports::free_address;
pub use settings::http_settings;
pub use waiting::{Attempt, PATIENCE, eventually, eventually_async};
