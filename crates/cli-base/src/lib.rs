//! What all parts of `byz` share: output to a terminal, and file operations with limits.

#![allow(
    clippy::missing_errors_doc,
    reason = "the error's type says it; what it does not say stands in the text"
)]

pub mod files;
pub mod output;
