//! Bodies and policies that a user names as files.

use std::fs::{self, File};
use std::io::{self, Read as _};
use std::path::Path;

use byzantine_cli_base::files::spool::{Body, MEMORY_BYTES, Quota, Spool, SpoolError};
use byzantine_cli_base::files::{self, FileError, read_error};
use byzantine_proof::Policy;

use super::error::ClientError;
use crate::error::CliError;

/// Opens a body of at most `limit` bytes in a file, or on standard input for `-`.
pub(crate) fn open_body(path: &Path, limit: u64) -> Result<Body, CliError> {
    let too_long = || {
        CliError::from(FileError::InputTooLong {
            path: path.to_owned(),
            limit,
        })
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
            Err(error) => return Err(read_error(path)(error).into()),
        }
    }
}

/// Reads the digest of a recovery from the command line.
pub(crate) fn parse_digest(text: &str) -> Result<byzantine_proof::Digest, &'static str> {
    byzantine_proof::Digest::from_hex(text)
        .ok_or("give the 64 lower-case hexadecimal digits that `byz recover` printed")
}

/// Reads the trusted policy that the user names.
pub(crate) fn read_policy(path: Option<&Path>) -> Result<Policy, CliError> {
    let path = path.ok_or_else(|| CliError::Usage {
        problem: "no policy: a proof is worth what the keys are worth that it is checked with"
            .into(),
        next: "add --policy FILE, or set BYZANTINE_POLICY; `byz policy > policy` writes one where \
               `byz run` runs",
    })?;
    Ok(
        Policy::from_bytes(&files::read(path)?).map_err(|source| ClientError::Policy {
            location: path.display().to_string(),
            source,
        })?,
    )
}
