//! Replicas among their peers: liars, losses, restarts, and what is on the wire. One program, since
//! each would compile all that it uses of the crate anew.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod abstaining;
mod anchors;
mod answers;
mod approving;
mod attacks;
mod auditing;
mod call_times;
mod contexts;
mod cost;
mod expiry;
mod following;
mod group;
mod marks;
mod ordering;
mod outcalls;
mod proofs;
mod reads;
mod reconfiguring;
mod recorded;
mod recovering;
mod requests;
mod resolving;
mod restarts;
mod scenarios;
mod schedules;
mod signatures;
mod slow;
mod switching;
mod tentative;
mod views;
mod wire;
