//! Tests on a real cluster: `cargo xtask e2e` finds the cluster, gives it the images, and runs them.
//! They share one operator, and each leaves nothing behind. A test has the cluster to itself unless
//! `.config/nextest.toml` puts it in the group `cluster`.
//!
//! Each module tests one feature. A long test has `#[ignore = "long"]`, and runs nightly.

mod accountability;
mod adoption;
mod app_faults;
mod bad_input;
mod banks;
mod chart;
mod conditions;
mod deployment_tools;
mod differences;
mod error_isolation;
mod faults;
mod fields;
mod installation;
mod launcher;
mod network_policy;
mod nodes;
mod operations;
mod operator_upgrade;
mod outcalls;
mod ownership;
mod prometheus;
mod readers;
mod reconfiguration;
mod recovery;
mod release;
mod retained_secret;
mod rollouts;
mod security;
mod several_operators;
mod sidecar_image;
mod switch;
mod unmodified;
