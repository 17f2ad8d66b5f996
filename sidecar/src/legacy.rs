//! The module paths of earlier releases. The crate's root re-exports them; new code uses none.

#[doc(hidden)]
pub use crate::{
    executor::determinism as inputs,
    message::{
        diff as difference, idempotency, problem, request as canonical, response as respond,
    },
    runtime::{atomic_file as durable, interposer, listeners, shutdown},
    sidecar::program,
    storage::{blobs, directory as data, disk_space as room, keystore, ledger, snapshots},
    telemetry::{logging, status},
};
