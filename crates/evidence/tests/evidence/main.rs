//! What convicts, what must not, and what is not a file.
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod checkpoints;
mod format;
mod service;
mod votes;
mod witness;
