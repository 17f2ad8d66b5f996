//! Syncs the ledger's file in the background, so that the next durable commit has little to wait for.
//!
//! The index of keys changes pages all over the file. The driver, and with it every client, waits
//! for a durable commit.

use std::fs::File;
use std::io;
use std::path::Path;
use std::sync::mpsc::{self, SyncSender};

/// Dropping it ends its thread.
pub(super) struct Writeback(SyncSender<()>);

impl Writeback {
    pub(super) fn start(path: &Path) -> io::Result<Self> {
        // Linux reports a write error to each open file, so the store's own sync still gets it.
        let file = File::open(path)?;
        let (sender, requests) = mpsc::sync_channel(1);
        let thread = std::thread::Builder::new().name("writeback".to_owned());
        thread.spawn(move || requests.iter().for_each(|()| drop(file.sync_data())))?;
        Ok(Self(sender))
    }

    /// Returns at once. Nothing may rely on the sync.
    pub(super) fn request(&self) {
        // A request that is still waiting covers this one.
        let _ = self.0.try_send(());
    }
}
