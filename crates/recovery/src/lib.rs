//! The decisions of a replica's state transfer and retention.
//!
//! A [`Downloader`] decides which peer is asked for which chunk of a snapshot. Nothing here uses
//! files, sockets, clocks or randomness.

mod downloader;

pub use downloader::{CHUNK_TIMEOUT, Downloader, WINDOW_BYTES, WINDOW_CHUNKS};
