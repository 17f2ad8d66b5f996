//! The decisions of recovery, under seeded schedules.

mod anchor_search;
mod download;
mod restarts;
mod retention;
mod voids;
