//! Decides each step of an app switch, for `byz run` and for the operator.
//!
//! [`Terms`] says how the new version gets its state, and whether that is allowed between versions
//! with such [`Settings`]. A [`Planner`]
//! turns the configuration, the replicas' reports and the time into the next [`Stage`] of an
//! [`Attempt`]. Nothing here uses files, sockets or clocks. The caller carries out the stage:
//!
//! | Stage | The caller |
//! |---|---|
//! | `Preparing` | Proposes [`Terms::pause`] to the members |
//! | `Testing` | Restarts the trial's replica with the new version |
//! | `Pausing` | Approves the pause |
//! | `Loading` | Restarts all replicas with the new version |
//! | `Switched`, `Refused` | Withdraws the pause, and runs the version that the configuration names |
//!
//! How a pause ends is not planned. The members vote on it (rule 47), and the planner reads the
//! result from the configuration.

mod attempt;
mod planner;
mod reach;
mod replica;
mod settings;
mod terms;

pub use attempt::{Attempt, Hold, Stage};
pub use planner::Planner;
pub use reach::{IF_CONNECTS, refuses_unasked, witnessed};
pub use replica::Replica;
pub use settings::Settings;
pub use terms::Terms;
