//! The time and randomness of one instance, as a sidecar would provide them.

use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use byzantine_determinism::{Behavior, Outbound, OutboundPolicy, Page, Secret, Start};

use crate::app::launch::{Preload, TEMPORARY};
use crate::exchange::seed;

/// The shared page of an instance, and the library that reads it.
pub(super) struct Agreed {
    secret: Secret,
    page: Page,
    preload: Preload,
}

pub(super) fn page_in(directory: &Path) -> PathBuf {
    directory.join("page")
}

impl Agreed {
    /// Installs the library and the page in `directory`, with an empty directory for temporary files.
    /// The app starts at `time`.
    pub(super) fn install(
        directory: &Path,
        time: u64,
        timeout: Duration,
        policy: &OutboundPolicy,
    ) -> io::Result<Self> {
        let (library, page) = (directory.join("libbyzantine.so"), page_in(directory));
        // It guards nothing here, but must be the same for all instances.
        let secret = Secret::new([0; 32]);
        let key = secret.start_key();
        byzantine_determinism::install(&library)?;
        // No request is declared new, so a policy that blocks replays blocks them all.
        Outbound::open(&page, policy)?;
        let temporary = directory.join(TEMPORARY);
        if temporary.exists() {
            std::fs::remove_dir_all(&temporary)?;
        }
        std::fs::create_dir(&temporary)?;
        let behavior = byzantine_sidecar::Behavior::LATEST;
        Ok(Self {
            page: Page::open_with(&page, &Start::Agreed { time, key }, timeout, Behavior::V3)?,
            preload: Preload {
                library,
                page,
                behavior,
            },
            secret,
        })
    }

    pub(super) fn preload(&self) -> Preload {
        self.preload.clone()
    }

    pub(super) fn page(&self) -> &Page {
        &self.page
    }

    pub(super) fn page_file(&self) -> &Path {
        &self.preload.page
    }

    /// Sets what the app finds as it shuts down at the restart point after request `ordinal`.
    pub(super) fn stop_at(&mut self, ordinal: u64, time: u64) -> io::Result<()> {
        let key = self.secret.stop_key(ordinal);
        self.page.interrupt(time, &key)
    }

    /// Sets what it finds as it starts there.
    pub(super) fn start_at(&self, ordinal: u64, time: u64) -> io::Result<()> {
        let key = self.secret.restart_key(ordinal);
        self.page.set_start(&Start::Agreed { time, key })
    }

    /// Moves the clock without a request.
    pub(super) fn tick(&mut self, time: u64) -> io::Result<()> {
        let key = self.secret.key(seed(time).as_bytes());
        self.page.interrupt(time, &key)
    }

    /// Sets the time and randomness of the next request.
    pub(super) fn begin(&mut self, ordinal: u64, time: u64) -> io::Result<()> {
        let key = self.secret.key(seed(ordinal).as_bytes());
        self.page.begin(time, &key)
    }
}
