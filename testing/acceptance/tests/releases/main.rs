//! Today's programs together with those of an earlier release. `cargo xtask releases` runs this.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod clients;
mod reconfiguring;
mod request;
mod rolling;
mod voiding;

use std::ffi::OsString;
use std::path::PathBuf;

use byzantine_harness::programs::repository;

/// Whether the release is `c1146d4`, which has neither behavior versions nor reconfiguration.
fn is_c1146d4() -> bool {
    variable("BYZANTINE_RELEASE") == "c1146d4"
}

/// Whether the release precedes 0.2.0, and so knows neither pruned hashes nor recoveries.
fn is_0_1() -> bool {
    is_c1146d4() || variable("BYZANTINE_RELEASE") == "f637b30f"
}

/// The behavior version of a service that the release creates.
fn released_behavior() -> u32 {
    if is_c1146d4() {
        1
    } else if is_0_1() {
        2
    } else if variable("BYZANTINE_RELEASE") == "234d1082" {
        3
    } else {
        7
    }
}

/// The release's `byz`.
fn released_byz() -> PathBuf {
    directory("BYZANTINE_RELEASE_PROGRAMS").join("byz")
}

/// A file of the release's source.
fn released_source(file: &str) -> PathBuf {
    directory("BYZANTINE_RELEASE_SOURCE").join(file)
}

fn directory(name: &str) -> PathBuf {
    variable(name).into()
}

fn variable(name: &str) -> OsString {
    std::env::var_os(name)
        .unwrap_or_else(|| panic!("{name} is not set: run `cargo xtask releases`"))
}

/// An unmodified app whose state is everything that it receives.
fn journal_app() -> String {
    let path = repository().join("testing/acceptance/apps/journal.py");
    path.display().to_string()
}
