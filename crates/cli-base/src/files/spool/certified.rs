//! Compares a received body with the certified one, and undoes content codings if necessary.

use std::io::{self, Read};

use byzantine_proof::{Pending, VerifyError};
use tokio::task::block_in_place;

use super::{Body, MEMORY_BYTES, Quota, Spool, SpoolError};

/// The longest body that can have this certified length. A coding may make it slightly longer.
pub fn longest_on_the_wire(certified: u64, codings: &str) -> u64 {
    if codings.is_empty() {
        certified
    } else {
        certified.saturating_add(certified / 8 + MEMORY_BYTES as u64)
    }
}

/// Completes a verification. The inner result is its outcome, with the certified body.
pub fn complete<T>(
    pending: Pending<T>,
    received: Body,
    codings: &str,
    quota: &Quota,
) -> Result<Result<(T, Body), VerifyError>, SpoolError> {
    let (certified, content) = (pending.certified(), received.content()?);
    if content != certified
        && let Some(reader) = block_in_place(|| pending.decoder(codings, received.clone()))
        && let Some(decoded) = block_in_place(|| decode(reader, certified.length, quota))?
        && decoded.content()? == certified
    {
        return Ok(pending.finish(certified).map(|it| (it, decoded)));
    }
    Ok(pending.finish(content).map(|it| (it, received)))
}

/// `None` if the body is malformed, or decodes to more than was certified.
fn decode(mut decoder: impl Read, length: u64, quota: &Quota) -> Result<Option<Body>, SpoolError> {
    let (mut spool, mut buffer) = (Spool::new(length, quota), vec![0; 64 << 10]);
    loop {
        let pushed = match decoder.read(&mut buffer).map_err(io::Error::downcast) {
            Ok(0) => return spool.finish().map(Some),
            Ok(count) => spool.push(&buffer[..count]),
            Err(Ok(unreadable)) => Err(unreadable),
            Err(Err(_)) => return Ok(None),
        };
        match pushed {
            Err(SpoolError::TooLong { .. }) => return Ok(None),
            other => other?,
        }
    }
}
