//! Reads and writes the short texts beside a replica's keys and its secret.

use std::io::{self, ErrorKind, Read as _};
use std::path::Path;

use byzantine_base::error::SidecarError;
use byzantine_config::Config;

use super::directory::{self, VOTE_MARK};
use super::record::may_exist;

/// The directory of the secret, where whoever creates a service writes its records.
pub(super) fn shared(config: &Config) -> &Path {
    config.app.secret.parent().unwrap_or(Path::new("."))
}

/// The number that is pinned beside the keys or, for a new replica, the one beside the secret.
pub(super) fn pinned_number(
    config: &Config,
    name: &str,
    limit: u64,
    meaning: &str,
) -> Result<Option<u64>, SidecarError> {
    let read_in = |directory: &Path| {
        let path = directory.join(name);
        let parse = |text: String| {
            text.parse().map_err(|_| {
                let why = format!("it says {text:?}, which is not {meaning}");
                unusable(&path, io::Error::new(ErrorKind::InvalidData, why))
            })
        };
        read(&path, limit)?.map(parse).transpose()
    };
    if let Some(pinned) = read_in(&config.keys)? {
        return Ok(Some(pinned));
    }
    // A replica that has run without a pin keeps its configuration, whatever lies beside the secret now.
    if may_exist(&config.keys.join(VOTE_MARK)) || directory::behavior(&config.data).is_some() {
        return Ok(None);
    }
    read_in(shared(config))
}

pub(super) fn read(path: &Path, limit: u64) -> Result<Option<String>, SidecarError> {
    let mut text = String::new();
    let file = std::fs::File::open(path);
    match file.and_then(|it| it.take(limit).read_to_string(&mut text)) {
        Ok(_) => Ok(Some(text.trim_start_matches('\u{feff}').trim().to_owned())),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        Err(source) => Err(unusable(path, source)),
    }
}

pub(super) fn write(path: &Path, text: &str) -> Result<(), SidecarError> {
    let written = byzantine_files::write_atomically(path, format!("{text}\n").as_bytes());
    written.map_err(|source| unusable(path, source))
}

fn unusable(path: &Path, source: io::Error) -> SidecarError {
    let path = path.to_owned();
    SidecarError::InputsRecord { path, source }
}
