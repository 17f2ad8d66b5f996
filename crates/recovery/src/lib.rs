//! The decisions of a replica's state transfer and retention.
//!
//! A [`Downloader`] decides which peer is asked for which chunk of a snapshot, and
//! [`Retention`] what may be pruned and deleted. Nothing here uses files,
//! sockets, clocks or randomness.

mod downloader;
mod retention;
mod voids;

pub use downloader::{CHUNK_TIMEOUT, Downloader, WINDOW_BYTES, WINDOW_CHUNKS};
pub use retention::{MAX_SNAPSHOTS, Retention, Standing};
pub use voids::{MAX_VOTED_CALLS, Position, Tally, Vote, Voter};
