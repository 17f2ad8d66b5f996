//! Prepares the files beside an app's page for its next start.

use std::path::Path;
use std::time::{SystemTime, UNIX_EPOCH};

use byzantine_cli_base::files;

use super::AppError;

/// Where an app's temporary files are, beside its page.
pub(crate) const TEMPORARY: &str = "tmp";

/// Before each start: tells the sidecar that the next app process is a new one, and removes the
/// temporary files, since that process will choose the same names for its own.
pub fn renew_instance(instance: &Path) -> Result<(), AppError> {
    let temporary = instance.with_file_name(TEMPORARY);
    // The first has none to remove; what cannot be removed cannot be made anew either.
    let _ = std::fs::remove_dir_all(&temporary);
    std::fs::create_dir(&temporary).map_err(files::write_error(&temporary))?;
    let since = SystemTime::now()
        .duration_since(UNIX_EPOCH)
        .unwrap_or_default();
    let text = format!("{}-{}\n", std::process::id(), since.as_nanos());
    Ok(files::write_atomically(instance, text.as_bytes())?)
}
