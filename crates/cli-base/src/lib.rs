//! What all parts of `byz` share: output to a terminal, and file operations with limits.

#![allow(missing_docs, reason = "these items were private to one crate")]
#![allow(
    clippy::missing_errors_doc,
    reason = "the error's type says it; what it does not say stands in the text"
)]

pub mod files;
pub mod output;
