//! The membership file in a data directory of `byz run`.

use std::path::Path;

use byzantine_proof::Membership;

use crate::error::CliError;
use crate::files;

/// Reads the membership in `directory`. Its digest identifies the service, so no edit is accepted.
pub(crate) fn read(directory: &Path) -> Result<Membership, CliError> {
    let path = directory.join("membership");
    let bytes = files::read(&path)?;
    let parsed = match bytes.as_slice() {
        [0xff, 0xfe, ..] | [0xfe, 0xff, ..] => Err("it is UTF-16 instead of UTF-8".to_owned()),
        bytes => Membership::parse(&String::from_utf8_lossy(bytes)).map_err(|it| it.to_string()),
    };
    parsed.map_err(|why| CliError::MembershipFile { path, why })
}
