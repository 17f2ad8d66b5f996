//! File operations that the sidecar and `byz` share.
//!
//! The durable writes and renames work on every platform. The operations on an app's files, which
//! follow no symbolic link and cope with read-only directories, exist only on Linux.

#![allow(
    clippy::missing_errors_doc,
    reason = "each function returns the error of the system call that failed"
)]

mod durable;
#[cfg(target_os = "linux")]
mod tree;

use std::io::{self, ErrorKind};

pub use durable::{
    create_with_mode, move_durably, rename_durably, sync_directory, sync_parent, temporary_path,
    write_atomically, write_new, write_unsynced,
};
#[cfg(target_os = "linux")]
pub use tree::{remove_all, set_mode, set_times, unlock_all};

/// Treats a removal or rename of something that does not exist as a success.
pub fn ignore_missing(result: io::Result<()>) -> io::Result<()> {
    match result {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        result => result,
    }
}
