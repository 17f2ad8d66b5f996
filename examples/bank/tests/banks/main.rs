//! Banks in one process, whose responses are certified with real keys.

#![allow(clippy::unwrap_used, reason = "a failure in a test should panic")]

mod courier;
mod durability;
mod gateway;
mod node;
mod notaries;
mod orders;
mod process;
mod receipts;
mod recoveries;
mod schedules;
mod service;
mod world;
