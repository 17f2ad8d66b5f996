//! Exact modification times, as the PAX record `mtime`.
//!
//! A tar header has only whole seconds. Earlier releases skip the record, and use those.

use std::fs::Metadata;
use std::io::{self, ErrorKind, Read, Write};
use std::os::unix::fs::MetadataExt as _;

use nix::sys::time::TimeSpec;

const KEY: &str = "mtime";

/// In nanoseconds.
const SECOND: i128 = 1_000_000_000;

/// Writes the record for the next entry, unless its header is exact. The library reads 0 as 1.
pub(super) fn append(archive: &mut tar::Builder<impl Write>, about: &Metadata) -> io::Result<()> {
    if about.mtime() > 0 && about.mtime_nsec() == 0 {
        return Ok(());
    }
    let time = i128::from(about.mtime()) * SECOND + i128::from(about.mtime_nsec());
    let sign = if time < 0 { "-" } else { "" };
    let text = format!("{sign}{}.{:09}", time.abs() / SECOND, time.abs() % SECOND);
    archive.append_pax_extensions([(KEY, text.as_bytes())])
}

/// The time in an entry's record, if it has one.
pub(super) fn recorded(entry: &mut tar::Entry<'_, impl Read>) -> io::Result<Option<TimeSpec>> {
    for record in entry.pax_extensions()?.into_iter().flatten() {
        let record = record?;
        if record.key() == Ok(KEY) {
            let why = "the stream is corrupt: a modification time is not a number";
            let time = record.value().ok().and_then(parse);
            return time
                .map(Some)
                .ok_or_else(|| io::Error::new(ErrorKind::InvalidData, why));
        }
    }
    Ok(None)
}

/// Reads decimal seconds.
fn parse(text: &str) -> Option<TimeSpec> {
    let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
    let time: i128 = format!("{whole}{fraction:0<9.9}").parse().ok()?;
    let seconds = time.div_euclid(SECOND).try_into().ok()?;
    Some(TimeSpec::new(
        seconds,
        time.rem_euclid(SECOND).try_into().ok()?,
    ))
}
