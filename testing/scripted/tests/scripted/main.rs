//! How sidecars treat apps that crash, hang, differ or fail to save.
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod counter;
mod lifecycle;
mod random;
mod replays;
