//! The sidecar: HTTP gateway, peer links, driver, executor and ledger of one replica.
//!
//! A client's request enters at the [`gateway`], is ordered by the [`driver`] and executed on the
//! app by the [`executor`]. The response is sent once a quorum has cosigned the
//! [`storage::ledger`] that holds it. [`sidecar::serve_until`] wires these together.
//!
//! Each module imports only those after it in this order, which `cargo xtask check` enforces:
//! [`sidecar`], [`recover`], [`backup`], [`admin`], [`gateway`], [`driver`], `relay`, [`peers`], [`transfer`], [`enrolment`],
//! [`executor`], `switch`, [`submission`], [`storage`], [`message`], [`telemetry`], [`runtime`], [`config`],
//! [`error`].

#![allow(
    clippy::missing_errors_doc,
    reason = "the error's type says it; what it does not say stands in the text"
)]

mod admin;
pub mod backup;
pub mod config;
pub mod driver;
pub mod enrolment;
mod error;
pub mod executor;
pub mod gateway;
pub mod message;
pub mod peers;
pub mod recover;
pub mod relay;
pub mod runtime;
pub mod sidecar;
pub mod storage;
pub mod submission;
mod switch;
pub mod telemetry;
pub mod transfer;

pub use config::{Behavior, Config};
pub use error::SidecarError;
pub use runtime::interposer::{Honest, Interposer};
