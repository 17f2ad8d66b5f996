//! What all parts of `byz` share: output to a terminal, and file operations with limits.

#![allow(clippy::missing_errors_doc, reason = "the error type says it")]

pub mod files;
pub mod output;
