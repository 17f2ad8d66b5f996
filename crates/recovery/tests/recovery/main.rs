//! The decisions of recovery, under seeded schedules.

mod download;
mod restarts;
mod retention;
mod voids;
