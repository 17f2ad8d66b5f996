//! The operator's process: its start, the controller that runs the four stages, the upgrade queue, and
//! the health and metrics port.

pub(crate) mod controller;
pub mod environment;
mod health;
mod listener;
pub mod metrics;
pub mod program;
mod upgrade_policy;
pub mod upgrade_queue;

pub use controller::carry_out;
