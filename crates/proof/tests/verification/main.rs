//! The verification as strangers see it: vector files, and what becomes of altered responses.

#![allow(clippy::unwrap_used, reason = "the whole binary is a test")]
#![allow(
    clippy::assigning_clones,
    reason = "plain assignments read better in vectors"
)]

mod agreement;
mod catalogue;
mod client_signatures;
mod copied;
mod documented;
mod epochs;
mod flips;
mod generated;
mod guide;
mod history;
mod hostile;
mod legacy;
mod mutations;
mod outcalls;
mod policies;
mod reads;
mod recovery;
mod request_digests;
mod saved_files;
mod schedules;
mod service;
mod succession;
mod vector;
mod vectors;
mod worked_example;
