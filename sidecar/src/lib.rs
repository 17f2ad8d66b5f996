//! The sidecar: HTTP gateway, peer links, driver, executor and ledger of one replica.
//!
//! A client's request enters at the [`gateway`], is ordered by the [`driver`], executed on the
//! app by the [`executor`], and answered once a quorum has cosigned the [`ledger`] that holds it.
//! [`sidecar::run`] wires these together.

#![allow(
    clippy::missing_errors_doc,
    reason = "the error's type says it; what it does not say stands in the text"
)]

pub mod admin;
pub mod behavior;
pub mod blobs;
pub mod canonical;
pub mod config;
pub mod data;
pub mod difference;
pub mod driver;
pub mod durable;
pub mod enrolment;
pub mod error;
pub mod executor;
pub mod gateway;
pub mod idempotency;
pub mod inputs;
pub mod interposer;
pub mod keystore;
pub mod ledger;
mod limits;
pub mod listeners;
pub mod logging;
mod memory;
pub mod peers;
mod places;
pub mod problem;
mod process;
pub mod program;
pub mod respond;
pub mod room;
mod set_aside;
pub mod shutdown;
pub mod sidecar;
pub mod snapshots;
pub mod status;
pub mod submission;
mod tasks;
pub mod telemetry;
pub mod transfer;

pub use config::Config;
pub use error::SidecarError;
pub use interposer::{Honest, Interposer};
