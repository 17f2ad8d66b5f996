//! Stories that run the real programs as a user would, and try to break them.
//!
//! Every story in `tests/` starts `byz run` with real replicas on free ports, talks to it over
//! HTTP, and checks every proof. This library is what the stories share: starting and stopping,
//! a client that fails over, load, and readers of what the service says of itself. Nothing here
//! sleeps where it can wait for an event, and no story leaves a process behind. Whatever does not
//! come out as a function says makes it panic, for that is how a story fails.

#![allow(
    missing_docs,
    clippy::missing_errors_doc,
    reason = "nobody else links this: a comment stands where a name does not say it"
)]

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
pub mod measuring;
pub mod message;
pub mod metrics;
pub mod network;
pub mod overload;
pub mod ports;
pub mod programs;
pub mod raw;
pub mod reconfigure;
pub mod relay;
pub mod relayed;
pub mod servers;
pub mod service;
pub mod signing;
pub mod size;
pub mod traffic;
pub mod unmodified;
pub mod wallet;

pub use client::{Acknowledged, Call, Client};
pub use load::Load;
pub use service::{Launch, Service};
