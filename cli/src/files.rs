//! Files that commands read, with limits and with errors that name them.

use std::fs::{self, File};
use std::io::{self, Read as _, Write as _};
use std::path::Path;

use byzantine_proof::Policy;

use crate::error::CliError;
use crate::spool::{Body, MEMORY_BYTES, Quota, Spool, SpoolError};

/// The longest file that is read into memory.
const MAX_INPUT_BYTES: u64 = 64 << 20;

/// Reads a file, or standard input for `-`.
pub(crate) fn read(path: &Path) -> Result<Vec<u8>, CliError> {
    let bytes = read_start(path, MAX_INPUT_BYTES + 1)?;
    if bytes.len() as u64 > MAX_INPUT_BYTES {
        return Err(CliError::InputTooLong {
            path: path.to_owned(),
            limit: MAX_INPUT_BYTES,
        });
    }
    Ok(bytes)
}

/// Reads no more than the first `limit` bytes of a file, or of standard input for `-`.
pub(crate) fn read_start(path: &Path, limit: u64) -> Result<Vec<u8>, CliError> {
    let mut bytes = Vec::new();
    let read = if path == Path::new("-") {
        io::stdin().lock().take(limit).read_to_end(&mut bytes)
    } else {
        File::open(path).and_then(|file| file.take(limit).read_to_end(&mut bytes))
    };
    read.map(|_| bytes).map_err(read_error(path))
}

/// Opens a body of at most `limit` bytes in a file, or on standard input for `-`.
pub(crate) fn open_body(path: &Path, limit: u64) -> Result<Body, CliError> {
    let too_long = || CliError::InputTooLong {
        path: path.to_owned(),
        limit,
    };
    // The size of a short file may be nominal, as under /proc.
    let is_long = |it: fs::Metadata| it.is_file() && it.len() > MEMORY_BYTES as u64;
    if path != Path::new("-") && path.metadata().is_ok_and(is_long) {
        let body = File::open(path).and_then(|file| Body::of_file(file, path));
        let body = body.map_err(read_error(path))?;
        return (body.len() <= limit).then_some(body).ok_or_else(too_long);
    }
    let mut spool = Spool::new(limit, &Quota::unlimited());
    match read_chunks(path, |chunk| spool.push(chunk)) {
        Err(CliError::Spool(SpoolError::TooLong { .. })) => Err(too_long()),
        read => read.and_then(|()| Ok(spool.finish()?)),
    }
}

/// Passes a file, or standard input for `-`, to `each` in chunks.
pub(crate) fn read_chunks(
    path: &Path,
    mut each: impl FnMut(&[u8]) -> Result<(), SpoolError>,
) -> Result<(), CliError> {
    let mut input: Box<dyn io::Read> = if path == Path::new("-") {
        Box::new(io::stdin().lock())
    } else {
        Box::new(File::open(path).map_err(read_error(path))?)
    };
    let mut buffer = vec![0; MEMORY_BYTES];
    loop {
        match input.read(&mut buffer) {
            Ok(0) => return Ok(()),
            Ok(count) => each(&buffer[..count])?,
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) => return Err(read_error(path)(error)),
        }
    }
}

fn read_error(path: &Path) -> impl FnOnce(io::Error) -> CliError {
    let path = path.to_owned();
    |source| CliError::Read { path, source }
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

/// Creates a file that only its owner can read. On Windows it has the rights of its directory.
pub(crate) fn create_private(path: &Path) -> io::Result<File> {
    let mut options = File::options();
    #[cfg(unix)]
    std::os::unix::fs::OpenOptionsExt::mode(&mut options, 0o600);
    options.write(true).create_new(true).open(path)
}

/// Removes a file, if it exists.
pub(crate) fn remove(path: &Path) -> Result<(), CliError> {
    match fs::remove_file(path) {
        Err(source) if source.kind() != io::ErrorKind::NotFound => Err(CliError::Write {
            path: path.to_owned(),
            source,
        }),
        _ => Ok(()),
    }
}

/// Durably moves a file or directory, if it exists, in place of whatever is at `to`.
#[cfg(target_os = "linux")]
pub(crate) fn move_over(from: &Path, to: &Path) -> Result<(), CliError> {
    if !from.exists() {
        return Ok(());
    }
    crate::removal::remove(to)?;
    let parents = [from, to].map(|path| path.with_file_name("."));
    let moved = fs::create_dir_all(to.with_file_name(""))
        .and_then(|()| fs::rename(from, to))
        .and_then(|()| parents.iter().try_for_each(|it| File::open(it)?.sync_all()));
    moved.map_err(|source| CliError::Write {
        path: to.to_owned(),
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
