//! Verifies and unpacks the file of an online backup, with progress, until it is interrupted.

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use byzantine_cli_base::files::{self, read_error};
use byzantine_cli_base::output;
use byzantine_maintenance::backup::{self, BackupError, Identities, Unpacked};
use byzantine_proof::Policy;

use crate::error::CliError;
use crate::signals::Interruptions;

const PROGRESS_INTERVAL: Duration = Duration::from_millis(500);

/// Creates `directory`. After an error or an interruption, it does not exist.
pub(crate) async fn unpack(
    (backup, identity): (&Path, &Path),
    policy: Policy,
    directory: &Path,
) -> Result<Unpacked, CliError> {
    let identities = Identities::parse(&files::read_text(identity)?).map_err(BackupError::from)?;
    let file = File::open(backup).map_err(read_error(backup))?;
    let about = file.metadata().map_err(read_error(backup))?;
    if about.is_dir() {
        return Err(CliError::Usage {
            problem: format!("{} is a directory", backup.display()),
            next: "name a file of `byz online-backup`; a directory of `byz backup` is for `byz restore`",
        });
    }
    let is_stopped = Arc::new(AtomicBool::new(false));
    let input = Watched {
        file,
        bytes: (0, about.len()),
        shown: Instant::now(),
        is_stopped: Arc::clone(&is_stopped),
    };
    let (mut interruptions, target) = (Interruptions::catch()?, directory.to_owned());
    let unpack = move || backup::unpack(input, &identities, &policy, &target);
    let mut work = tokio::task::spawn_blocking(unpack);
    match interruptions.guard(async { Ok((&mut work).await) }).await {
        Ok(ended) => Ok(ended.unwrap_or_else(|it| std::panic::resume_unwind(it.into_panic()))?),
        Err(interrupted) => {
            is_stopped.store(true, Ordering::Relaxed);
            if let Ok(Ok(_)) = work.await {
                files::remove_all(directory)?;
            }
            Err(interrupted)
        }
    }
}

struct Watched {
    file: File,
    /// How many were read, and how many there are.
    bytes: (u64, u64),
    shown: Instant,
    is_stopped: Arc<AtomicBool>,
}

impl Read for Watched {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.is_stopped.load(Ordering::Relaxed) {
            return Err(io::Error::other("interrupted"));
        }
        let count = self.file.read(buffer)?;
        self.bytes.0 += count as u64;
        if self.shown.elapsed() >= PROGRESS_INTERVAL && output::is_watched() {
            let (read, all) = self.bytes;
            self.shown = Instant::now();
            output::status_line(&format!("verified {} of {} MiB", read >> 20, all >> 20));
        }
        Ok(count)
    }
}

impl Drop for Watched {
    fn drop(&mut self) {
        if output::is_watched() {
            output::status_line("");
        }
    }
}
