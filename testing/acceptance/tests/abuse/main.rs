//! One client or one faulty replica does its worst, and everybody else is served as before.
//!
//! Each test is one way to stop a service that was open once. `cargo xtask abuse --programs DIR`
//! runs them with other programs, so that one can see them fail with those of an earlier commit.
//! Their proofs must have the format of this commit, or each test fails for that reason alone.

mod administration;
mod common;
mod connections;
mod crowd;
mod disk;
mod faulty_replica;
mod guessing;
mod memory;
mod pages;
mod reads;
mod repeats;
mod slow;
mod status;
mod stranger;
mod terminal;
