//! Remembers how the app last stopped, also across restarts of the sidecar.

use std::fs;
use std::path::PathBuf;

/// Whether a stopped app's files can be relied on.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Shutdown {
    /// The app ended in good order, so its files are complete.
    Clean,
    /// The app failed or was killed, now or earlier, and may not have saved everything.
    Unclean,
}

/// The last shutdown that was not repeated.
pub(super) struct LastShutdown {
    path: PathBuf,
    known: Option<Shutdown>,
    is_stored: bool,
}

impl LastShutdown {
    pub(super) fn load(path: PathBuf) -> Self {
        let known = match fs::read(&path) {
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => None,
            Ok(text) if text == b"unclean\n" => Some(Shutdown::Unclean),
            // Also if the file is damaged: this is the assumption that loses nothing.
            _ => Some(Shutdown::Clean),
        };
        Self {
            path,
            known,
            is_stored: false,
        }
    }

    pub(super) const fn get(&self) -> Option<Shutdown> {
        self.known
    }

    pub(super) fn set(&mut self, shutdown: Shutdown) {
        if self.known.replace(shutdown) == Some(shutdown) && self.is_stored {
            return;
        }
        let text = match shutdown {
            Shutdown::Clean => "clean\n",
            Shutdown::Unclean => "unclean\n",
        };
        self.is_stored = byzantine_files::write_atomically(&self.path, text.as_bytes())
            .inspect_err(|error| tracing::warn!(%error, "cannot record how the app stopped"))
            .is_ok();
    }
}
