//! The path of a job, and the other spellings with which a client could reach it.
//!
//! A refusal of such a spelling can be certified, so [`covers`] is part of the format.

use super::error::{ScheduleError, excerpt};

const MAX_BYTES: usize = 200;

/// What gateways serve themselves.
const GATEWAY: &str = "/.well-known/byzantine";

/// Accepts only paths that every server reads in the same way.
pub(crate) fn check(path: &str) -> Result<(), ScheduleError> {
    let unreserved = |byte: u8| byte.is_ascii_alphanumeric() || b"/-._~".contains(&byte);
    let mut segments = path.split_terminator('/').skip(1);
    let reason = match path {
        "/" => "it would keep clients from the whole app",
        _ if !path.starts_with('/') => "it does not begin with a slash",
        _ if path.len() > MAX_BYTES => "it has more than 200 bytes",
        _ if !path.bytes().all(unreserved) => "it may have only letters, digits and `/-._~`",
        _ if segments.any(|it| matches!(it, "" | "." | "..")) => "it has an empty or dot segment",
        _ if covers(GATEWAY, path) || covers(path, GATEWAY) => "the gateway serves that path",
        _ => return Ok(()),
    };
    let path = excerpt(path);
    Err(ScheduleError::Path { path, reason })
}

/// Rule 80: whether `path` may be read as `own`, or as `own` with a suffix such as `/1` or `.json`.
pub(crate) fn covers(own: &str, path: &str) -> bool {
    let own = own.trim_end_matches('/').to_ascii_lowercase();
    let goes_on = |byte: &u8| byte.is_ascii_alphanumeric() || b"-_".contains(byte);
    let decoded = decoded(path.as_bytes());
    let mut read: Vec<u8> = Vec::new();
    // Servers differ in whether they resolve `..`, so every step on the way counts.
    for segment in decoded.split(|byte| b"/\\".contains(byte)) {
        match segment.split(|byte| *byte == b';').next().unwrap_or(&[]) {
            b"" | b"." => {}
            b".." => read.truncate(read.iter().rposition(|it| *it == b'/').unwrap_or(0)),
            name => read.extend([b"/", name].concat()),
        }
        let rest = read.strip_prefix(own.as_bytes());
        if rest.is_some_and(|rest| !rest.first().is_some_and(goes_on)) {
            return true;
        }
    }
    false
}

/// Without percent-encoding, and in lower case.
fn decoded(mut rest: &[u8]) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(rest.len());
    while let Some((first, behind)) = rest.split_first() {
        let (mut byte, code) = ([0], behind.get(..2).filter(|_| *first == b'%'));
        let is_escape = code.is_some_and(|it| hex::decode_to_slice(it, &mut byte).is_ok());
        bytes.push(if is_escape { byte[0] } else { *first });
        rest = if is_escape { &behind[2..] } else { behind };
    }
    bytes.to_ascii_lowercase()
}
