//! How sidecars treat apps that crash, hang, differ or fail to save.
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod connections;
mod counter;
mod crashes;
mod damage;
mod differences;
mod faults;
mod health_checks;
mod kept_app;
mod lifecycle;
mod nondeterminism;
mod quirks;
mod random;
mod replays;
mod stopping;
mod tentative;
mod unread_bodies;
