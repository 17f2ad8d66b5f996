//! How sidecars treat apps that crash, hang, differ or fail to save.
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod blame;
mod connections;
mod counter;
mod crashes;
mod damage;
mod differences;
mod directory;
mod directory_idle;
mod directory_stops;
mod directory_transfer;
mod faults;
mod health_checks;
mod kept_app;
mod lifecycle;
mod newcomers;
mod nondeterminism;
mod orderly_stops;
mod pauses;
mod quirks;
mod random;
mod records;
mod remedies;
mod replays;
mod restart_points;
mod resuming;
mod stopping;
mod tentative;
mod unread_bodies;

/// As in the sidecar's own program.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;
