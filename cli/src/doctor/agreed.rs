//! The time and randomness of one instance, as a sidecar would provide them.

use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use byzantine_determinism::{Behavior, Page, Secret, Start};

use crate::app::launch::{TEMPORARY, provided};
use crate::app::launcher;
use crate::exchange::{seed, time};

/// The shared page of an instance, and the variables that make the instance use it.
pub(super) struct Agreed {
    secret: Secret,
    page: Page,
    page_file: PathBuf,
    variables: Vec<(String, String)>,
}

impl Agreed {
    /// Installs the library and the page in `place`, with an empty directory for temporary files.
    pub(super) fn lay_out(place: &Path, timeout: Duration) -> io::Result<Self> {
        let (library, page) = (place.join("libbyzantine.so"), place.join("page"));
        // It guards nothing here, but must be the same for all instances.
        let secret = Secret::new([0; 32]);
        let (time, key) = (time(0), secret.start_key());
        byzantine_determinism::install(&library)?;
        let temporary = place.join(TEMPORARY);
        if temporary.exists() {
            std::fs::remove_dir_all(&temporary)?;
        }
        std::fs::create_dir(&temporary)?;
        let mut variables = provided(&library, &page, &[]);
        variables.push(launcher::variable(&page));
        Ok(Self {
            page: Page::open_with(&page, &Start::Agreed { time, key }, timeout, Behavior::V2)?,
            page_file: page,
            variables,
            secret,
        })
    }

    pub(super) fn variables(&self) -> &[(String, String)] {
        &self.variables
    }

    pub(super) fn page(&self) -> &Page {
        &self.page
    }

    pub(super) fn page_file(&self) -> &Path {
        &self.page_file
    }

    /// Sets the time and randomness of the next request.
    pub(super) fn begin(&mut self, ordinal: u64) -> io::Result<()> {
        let key = self.secret.key(seed(ordinal).as_bytes());
        self.page.begin(time(ordinal), &key)
    }
}
