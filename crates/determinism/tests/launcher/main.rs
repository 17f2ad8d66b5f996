//! Tests of `byz-launch` with real processes.

#![cfg(target_os = "linux")]
#![allow(clippy::unwrap_used)]

mod supervision;
mod support;
