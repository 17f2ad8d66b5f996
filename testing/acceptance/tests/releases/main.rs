//! Today's programs together with those of the last release. `cargo xtask releases` runs this.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod clients;
mod reconfiguring;
mod request;
mod rolling;

use std::path::PathBuf;

use byzantine_harness::programs::repository;

/// The behavior version of a service that the release creates.
const RELEASED_BEHAVIOR: u32 = 8;

/// The release's `byz`.
fn released_byz() -> PathBuf {
    directory("BYZANTINE_RELEASE_PROGRAMS").join("byz")
}

/// A file of the release's source.
fn released_source(file: &str) -> PathBuf {
    directory("BYZANTINE_RELEASE_SOURCE").join(file)
}

fn directory(name: &str) -> PathBuf {
    let value = std::env::var_os(name).map(PathBuf::from);
    value.unwrap_or_else(|| panic!("{name} is not set: run `cargo xtask releases`"))
}

/// An unmodified app whose state is everything that it receives.
fn journal_app() -> String {
    let path = repository().join("testing/acceptance/apps/journal.py");
    path.display().to_string()
}
