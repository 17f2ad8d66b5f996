//! How sidecars treat apps that crash, hang, differ or fail to save.
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod counter;
mod damage;
mod health_checks;
mod kept_app;
mod lifecycle;
mod nondeterminism;
mod random;
mod replays;
