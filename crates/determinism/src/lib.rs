//! The same time and the same randomness for programs that nobody changed.
//!
//! A small library in C is loaded into the program (`LD_PRELOAD`). It takes the wall clock and all
//! randomness from a [`Page`], a file that the sidecar writes before each request. Equal requests
//! then find equal moments, on each replica and at each replay.
//!
//! What is random follows from a [`Secret`] that only the replicas have: the log is public.

mod drift;
mod launcher;
mod library;
mod outbound;
mod page;
pub mod reader;
mod secret;
pub mod threaded_start;
pub mod timers;
mod timing;
mod upstreams;
pub mod workers;

pub use byzantine_behavior::LibraryVersion as Behavior;
pub use drift::Drift;
pub use launcher::{LauncherSupport, install_launcher, launcher_support};
pub use library::{environment, install, is_static};
pub use outbound::{Connections, Destination, Outbound, OutboundPolicy};
pub use page::{Page, Start, expect_start, warning_record};
pub use secret::{Key, Secret, SecretError};
pub use timing::{AGREED_TIMING, idle_socket};
pub use upstreams::UpstreamFile;
