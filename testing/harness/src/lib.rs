//! Starts `byz run` with real replicas on free ports, talks to it over HTTP, and checks every proof.
//!
//! The acceptance tests, the e2e tests, the demos and the benchmarks share it. Nothing here sleeps
//! where it can wait for an event, or leaves a process behind. A function panics if the service
//! does not behave as it describes, which is how a test fails.

#![allow(
    missing_docs,
    clippy::missing_errors_doc,
    reason = "nobody else links this: a comment stands where a name does not say it"
)]

pub mod aging;
pub mod backups;
pub mod banks;
pub mod client;
pub mod comeback;
pub mod console;
pub mod eventually;
pub mod exchange;
pub mod failover;
pub mod go_servers;
pub mod group;
pub mod hostile;
pub mod installed;
pub mod large_bodies;
pub mod liar;
pub mod load;
pub mod locks;
pub mod machine;
pub mod message;
pub mod metrics;
pub mod namespace;
pub mod network;
pub mod outcalls;
pub mod overload;
pub mod pod;
pub mod ports;
pub mod programs;
pub mod raw;
pub mod reconfigure;
pub mod recovery;
pub mod relay;
pub mod relayed;
pub mod servers;
pub mod service;
pub mod signing;
pub mod size;
pub mod stored_bodies;
pub mod traffic;
pub mod unmodified;
pub mod volume;
pub mod wallet;

pub use client::{Acknowledged, Call, Client};
pub use load::Load;
pub use service::{Launch, Service};
