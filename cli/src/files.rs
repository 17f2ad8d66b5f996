//! Files that commands read, with limits and with errors that name them.

use std::fs::{self, File};
use std::io::{self, Read as _, Write as _};
use std::path::Path;

use byzantine_proof::Policy;

use crate::error::CliError;

/// More than any response that a gateway lets pass, its head included.
const MAX_INPUT_BYTES: u64 = 64 << 20;

/// Reads a file, or standard input for `-`.
pub(crate) fn read(path: &Path) -> Result<Vec<u8>, CliError> {
    let mut bytes = Vec::new();
    let limit = MAX_INPUT_BYTES + 1;
    let read = if path == Path::new("-") {
        io::stdin().lock().take(limit).read_to_end(&mut bytes)
    } else {
        File::open(path).and_then(|file| file.take(limit).read_to_end(&mut bytes))
    };
    read.map_err(|source| CliError::Read {
        path: path.to_owned(),
        source,
    })?;
    if bytes.len() as u64 > MAX_INPUT_BYTES {
        return Err(CliError::InputTooLong {
            path: path.to_owned(),
            limit: MAX_INPUT_BYTES,
        });
    }
    Ok(bytes)
}

pub(crate) fn read_text(path: &Path) -> Result<String, CliError> {
    String::from_utf8(read(path)?).map_err(|_| CliError::NotText {
        path: path.to_owned(),
    })
}

/// Reads the trusted policy that the user names.
pub(crate) fn read_policy(path: Option<&Path>) -> Result<Policy, CliError> {
    let path = path.ok_or(CliError::PolicyNotNamed)?;
    Policy::from_bytes(&read(path)?).map_err(|source| CliError::Policy {
        place: path.display().to_string(),
        source,
    })
}

/// Writes a file whole or not at all.
pub(crate) fn write_atomically(path: &Path, bytes: &[u8]) -> Result<(), CliError> {
    replace(path, bytes).map_err(|source| CliError::Write {
        path: path.to_owned(),
        source,
    })
}

fn replace(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let temporary = path.with_added_extension("new");
    let mut file = File::create(&temporary)?;
    file.write_all(bytes)?;
    file.sync_all()?;
    fs::rename(&temporary, path)?;
    // Windows cannot open a directory as a file.
    if cfg!(unix) {
        File::open(path.with_file_name("."))?.sync_all()?;
    }
    Ok(())
}
