//! One replica: the consensus driver, state transfer, the admin port, and the startup that connects
//! them to the gateway, the executor, the peer links and the store.
//!
//! A client's request enters at the gateway, is ordered by the [`driver`], and is run on the app by
//! the executor. The response is sent once a quorum has cosigned the ledger that holds it.
//! [`sidecar::serve_until`] starts all of them.

#![allow(clippy::missing_errors_doc, reason = "the error type says it")]

mod admin;
pub mod driver;
pub mod enrolment;
pub mod sidecar;
pub mod transfer;
