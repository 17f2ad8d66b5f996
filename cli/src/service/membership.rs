//! Membership files: that in a data directory of `byz run`, and copies that users bring.

use std::path::Path;

use byzantine_cli_base::files;
use byzantine_cli_base::files::pasted;
use byzantine_proof::{Membership, decode_text};

use super::error::ServiceError;
use crate::error::CliError;

/// Far more than a membership of 32 replicas takes, even in UTF-16.
const MAX_MEMBERSHIP_BYTES: u64 = 64 * 1024;

/// Reads the membership in `directory`. Its digest identifies the service, so no edit is accepted.
pub(crate) fn read(directory: &Path) -> Result<Membership, CliError> {
    let path = directory.join("membership");
    let bytes = files::read(&path)?;
    let parsed = match bytes.as_slice() {
        [0xff, 0xfe, ..] | [0xfe, 0xff, ..] => Err("it is UTF-16 instead of UTF-8".to_owned()),
        bytes => Membership::parse(&String::from_utf8_lossy(bytes)).map_err(|it| it.to_string()),
    };
    Ok(parsed.map_err(|why| ServiceError::MembershipFile { path, why })?)
}

/// Reads a copy, whose encoding and white space may have changed on its way.
pub(crate) fn read_copy(path: &Path) -> Result<Membership, CliError> {
    let bytes = files::read_start(path, MAX_MEMBERSHIP_BYTES)?;
    let parsed = match decode_text(&bytes) {
        Ok(_) => Membership::parse(&pasted::text(&bytes)).map_err(|it| it.to_string()),
        Err(problem) => Err(format!("it {problem}; save it as UTF-8")),
    };
    parsed.map_err(|error| CliError::UnusableFile {
        why: format!("{} is not a membership: {error}", path.display()),
        next: "use the file `membership` beside the policy of `byz run`, or that key of the \
               ConfigMap NAME-epoch-E; a policy lacks the keys that sign votes",
    })
}
