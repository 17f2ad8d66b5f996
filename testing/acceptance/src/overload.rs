//! Clients that overload a service of the app `target`, beside one whose latencies are returned.

pub mod crowd;
pub mod repeats;
