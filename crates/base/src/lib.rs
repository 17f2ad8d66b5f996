//! What all parts of a replica share: canonical messages, telemetry, tasks, limits and errors.

#![allow(clippy::missing_errors_doc, reason = "the error type says it")]

pub mod config;
pub mod error;
pub mod message;
pub mod runtime;
pub mod telemetry;
