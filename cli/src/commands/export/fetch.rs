//! Fetches chunks whose digests are agreed, from one replica after another.

use std::cell::Cell;
use std::collections::VecDeque;
use std::time::Duration;

use byzantine_cli_base::output;
use byzantine_maintenance::backup::export::Request;
use byzantine_proof::Digest;

use super::sources::Source;
use crate::error::CliError;
use crate::kubernetes::kubectl::failure;
use crate::service::backup_socket::Failure;

/// A replica that completes no chunk in this time is not asked again.
const PATIENCE: Duration = Duration::from_mins(1);

/// One that sends fewer bytes in that time is asked again after the others.
const SLOW_BYTES: usize = 8 << 20;

/// The digest and the length of a chunk.
type Chunk = (Digest, usize);

/// Gives each of `chunks` to `take`, in order and only after checking it. `request` makes the
/// request that skips so many chunks.
pub(super) async fn chunks(
    holders: Vec<&Source>,
    request: impl Fn(usize) -> Request,
    chunks: &[Chunk],
    mut take: impl FnMut(&[u8]) -> Result<(), CliError>,
) -> Result<(), CliError> {
    let (mut holders, done) = (VecDeque::from(holders), Cell::new(0));
    while done.get() < chunks.len() {
        let Some(source) = holders.pop_front() else {
            let why = "no replica that offered the files has sent them";
            return Err(failure(why, "see the warnings above, and try again"));
        };
        let (mut buffer, rest) = (Vec::new(), request(done.get()));
        let mut sink = |bytes: &[u8]| {
            buffer.extend_from_slice(bytes);
            split(&mut buffer, chunks, &done, &mut take)
        };
        let why = tokio::select! {
            ended = source.ask(rest, &mut sink) => match ended {
                Ok(()) => "its response is incomplete".to_owned(),
                Err(Failure::Replica(why)) => why,
                Err(Failure::Local(error)) => return Err(error),
            },
            is_alive = slowness(chunks, &done, !holders.is_empty()) => {
                holders.extend(is_alive.then_some(source));
                if is_alive { "it is slow" } else { "it has stalled" }.to_owned()
            }
        };
        if done.get() < chunks.len() {
            output::warn(format_args!("replica {}: {why}", source.number()));
        }
    }
    Ok(())
}

/// Takes the complete chunks out of `buffer`.
fn split(
    buffer: &mut Vec<u8>,
    chunks: &[Chunk],
    done: &Cell<usize>,
    take: &mut impl FnMut(&[u8]) -> Result<(), CliError>,
) -> Result<(), Failure> {
    let is_false = || Failure::Replica("it has sent other bytes than it described".to_owned());
    while !buffer.is_empty() {
        let (digest, length) = *chunks.get(done.get()).ok_or_else(is_false)?;
        let Some(chunk) = buffer.get(..length) else {
            break;
        };
        if Digest::of(chunk) != digest {
            return Err(is_false());
        }
        take(chunk)?;
        done.set(done.get() + 1);
        buffer.drain(..length);
    }
    Ok(())
}

/// Ends when a replica's turn should, and returns whether it still sends.
async fn slowness(chunks: &[Chunk], done: &Cell<usize>, has_others: bool) -> bool {
    loop {
        let before = done.get();
        tokio::time::sleep(PATIENCE).await;
        let bytes: usize = chunks[before..done.get()].iter().map(|it| it.1).sum();
        if bytes == 0 || (has_others && bytes < SLOW_BYTES) {
            return bytes > 0;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_true_chunks_are_taken_however_a_response_is_cut_or_altered() {
        let mut random = fastrand::Rng::with_seed(1);
        for _ in 0..500 {
            let truth: Vec<u8> = (0..40).map(|_| random.u8(..)).collect();
            let pieces = truth.chunks(random.usize(1..20));
            let chunks: Vec<_> = pieces.map(|it| (Digest::of(it), it.len())).collect();
            let (mut sent, altered) = (truth.clone(), random.usize(..80));
            match altered {
                0..40 => sent[altered] ^= 1,
                40 => sent.push(0),
                _ => {}
            }
            let (mut buffer, mut taken, done) = (Vec::new(), Vec::new(), Cell::new(0));
            let mut take = |chunk: &[u8]| {
                taken.extend_from_slice(chunk);
                Ok(())
            };
            let is_accepted = sent.chunks(random.usize(1..30)).all(|bytes| {
                buffer.extend_from_slice(bytes);
                split(&mut buffer, &chunks, &done, &mut take).is_ok()
            });
            assert_eq!(is_accepted, altered > 40);
            assert!(truth.starts_with(&taken));
            assert_eq!(taken == truth, altered >= 40);
        }
    }
}
