//! The decisions of recovery, under seeded schedules.

mod download;
mod retention;
mod voids;
