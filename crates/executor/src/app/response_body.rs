//! Reads the body of the app's response: into memory if it is small, and into the store otherwise.

use std::io::{self, Read};
use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use byzantine_base::config::limits::{CHUNK_BYTES, SHARED_BYTES, buffered_bytes};
use byzantine_base::message::git_packets::{GitPackets, GitRequest};
use byzantine_base::message::response::{AppBody, AppResponse, Received, Responder, Spooled};
use byzantine_base::runtime::progress::Progress;
use byzantine_base::runtime::tasks::run_blocking;
use byzantine_consensus::limits::INLINE_BYTES;
use byzantine_consensus::{Blob, Body};
use byzantine_proof::{content_decoder, decode_content};
use byzantine_store::blobs::{BlobStore, PartFile, Spool};
use byzantine_store::disk_space::Space;
use http_body_util::BodyExt as _;
use hyper::body::{Body as _, Incoming};

use super::failure::CallFailure;

/// The lowest average rate between a sidecar and its app, in bytes per second.
const SLOWEST: u64 = 1 << 20;

/// The progress of one call. Only streamed bodies count, so other calls have a fixed timeout.
#[derive(Clone)]
pub(crate) struct CallProgress {
    pub(crate) progress: Progress,
    blobs: Arc<BlobStore>,
    /// Whether it is one of several reads that run at once, and so share memory and disk.
    is_shared: bool,
}

impl CallProgress {
    pub(crate) fn new(blobs: &Arc<BlobStore>, is_shared: bool) -> Self {
        Self {
            progress: Progress::new(SLOWEST),
            blobs: Arc::clone(blobs),
            is_shared,
        }
    }

    pub(crate) fn advance(&self, bytes: usize) {
        self.progress.advance(bytes);
        self.blobs.note_executed(bytes);
    }

    /// The longest response body that stays in memory under this limit.
    fn held_bytes(&self, limit: usize) -> usize {
        if self.is_shared {
            limit.min(SHARED_BYTES)
        } else {
            buffered_bytes(limit)
        }
    }

    /// Reads that run at once must leave the space without which no later call is made.
    fn check_space(&self) -> io::Result<()> {
        let fits = !self.is_shared || Space::of(self.blobs.directory()).admits_read();
        fits.then_some(())
            .ok_or_else(|| io::ErrorKind::StorageFull.into())
    }
}

/// A body after it was read.
enum Collected {
    Memory(Bytes),
    File(Box<PartFile>),
    TooLarge,
}

/// Reads a response to its end, or to the service's limit.
pub(crate) async fn receive(
    response: hyper::Response<Incoming>,
    git: Option<GitRequest>,
    responder: &Responder,
    call: &CallProgress,
) -> Result<Received, CallFailure> {
    let limit = responder.rules().max_body_bytes();
    let (head, body) = response.into_parts();
    let packets = GitPackets::of(git, &head.headers, responder.rules().behavior());
    let collected = collect(body, packets, limit, call).await?;
    // A small body can decode to a large one.
    let streams = buffered_bytes(limit) < limit;
    let codings = responder.codings(&head.headers);
    let (call, limit) = (call.clone(), limit as u64);
    let stored = |spooled: io::Result<Spooled>| {
        let spooled = spooled.map_err(CallFailure::Unstored)?;
        Ok::<_, CallFailure>((AppBody::Whole(Bytes::new()), Some(spooled)))
    };
    let (body, spooled) = match (collected, codings) {
        (Collected::TooLarge, _) => (AppBody::TooLarge, None),
        (Collected::Memory(bytes), Some(codings)) if streams && !bytes.is_empty() => {
            stored(run_blocking(move || decode(&bytes[..], &codings, limit, &call)).await)?
        }
        (Collected::Memory(bytes), _) => (AppBody::Whole(bytes), None),
        (Collected::File(file), Some(codings)) if !streams => {
            stored(decode_whole(*file, &codings, limit, &call))?
        }
        (Collected::File(mut file), Some(codings)) => {
            stored(run_blocking(move || decode(file.rewound()?, &codings, limit, &call)).await)?
        }
        (Collected::File(file), None) => stored(run_blocking(move || keep(*file, &call)).await)?,
    };
    let response = AppResponse {
        status: head.status,
        headers: head.headers,
        body,
    };
    Ok(Received { response, spooled })
}

async fn collect(
    mut body: Incoming,
    mut packets: Option<GitPackets>,
    limit: usize,
    call: &CallProgress,
) -> Result<Collected, CallFailure> {
    if buffered_bytes(limit) < limit && body.size_hint().lower() > limit as u64 {
        return Ok(Collected::TooLarge);
    }
    let (mut content, mut spool, mut length) = (BytesMut::new(), None, 0);
    while let Some(data) = next_piece(&mut body, &mut packets).await? {
        length += data.len();
        if length > limit {
            return Ok(Collected::TooLarge);
        }
        if length <= call.held_bytes(limit) {
            content.extend_from_slice(&data);
            continue;
        }
        call.check_space().map_err(CallFailure::Unstored)?;
        let spool = spool.get_or_insert_with(|| Spool::new(&call.blobs));
        for bytes in [&std::mem::take(&mut content)[..], &data] {
            Box::pin(spool.write(bytes))
                .await
                .map_err(CallFailure::Unstored)?;
            call.advance(bytes.len());
        }
    }
    let Some(spool) = spool else {
        return Ok(Collected::Memory(content.freeze()));
    };
    let file = Box::pin(spool.into_file())
        .await
        .map_err(CallFailure::Unstored)?;
    Ok(Collected::File(Box::new(file)))
}

/// The next bytes of the content, which may be none; `None` at its end.
async fn next_piece(
    body: &mut Incoming,
    packets: &mut Option<GitPackets>,
) -> Result<Option<Bytes>, CallFailure> {
    let Some(frame) = body.frame().await else {
        return Ok(packets.take().map(|it| it.finish(&[]).into()));
    };
    let data = frame.map_err(CallFailure::of)?.into_data();
    let data = data.unwrap_or_default();
    Ok(Some(match packets {
        Some(packets) => packets.push(&data).into(),
        None => data,
    }))
}

/// Undoes content codings. An error is one of this replica's disk, and so is never certified.
fn decode(body: impl Read, codings: &str, limit: u64, call: &CallProgress) -> io::Result<Spooled> {
    let mut source = Source { body, error: None };
    let decoded = match content_decoder(codings, &mut source, limit) {
        Some(decoder) => store(decoder, limit, call)?,
        None => Spooled::Undecodable,
    };
    source.error.map_or(Ok(decoded), Err)
}

/// Undoes content codings as for a body in memory, so that malformed ones get the same verdict
/// wherever the call ran. It does not yield, so the executor holds one such body at a time.
fn decode_whole(
    mut file: PartFile,
    codings: &str,
    limit: u64,
    call: &CallProgress,
) -> io::Result<Spooled> {
    let mut coded = Vec::new();
    file.rewound()?.read_to_end(&mut coded)?;
    let Some(content) = decode_content(codings, &coded, limit) else {
        return Ok(Spooled::Undecodable);
    };
    if content.len() <= INLINE_BYTES {
        return Ok(Spooled::Content(Body::Inline(content.into())));
    }
    let blob = Blob::of(&content);
    call.blobs.keep(&blob, &content)?;
    Ok(Spooled::Content(Body::Blob(blob)))
}

fn store(mut decoder: impl Read, limit: u64, call: &CallProgress) -> io::Result<Spooled> {
    let (mut file, mut length) = (None::<PartFile>, 0);
    loop {
        let mut chunk = Vec::new();
        let read = (&mut decoder)
            .take(CHUNK_BYTES as u64)
            .read_to_end(&mut chunk);
        length += chunk.len() as u64;
        if read.is_err() || length > limit {
            return Ok(Spooled::Undecodable);
        }
        if length <= INLINE_BYTES as u64 {
            return Ok(Spooled::Content(Body::Inline(chunk.into())));
        }
        let mut part = file.map_or_else(|| PartFile::create(&call.blobs), Ok)?;
        part.append(&chunk)?;
        call.advance(chunk.len());
        if chunk.len() < CHUNK_BYTES {
            return keep(part, call);
        }
        file = Some(part);
    }
}

fn keep(file: PartFile, call: &CallProgress) -> io::Result<Spooled> {
    let pinned = file.finish()?;
    // From here on it stays until its batch is certified.
    call.blobs.keep_again(&pinned.blob());
    Ok(Spooled::Content(Body::Blob(pinned.blob())))
}

/// Tells a failure to read coded bytes from a failure to decode them.
struct Source<R> {
    body: R,
    error: Option<io::Error>,
}

impl<R: Read> Read for Source<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let read = self.body.read(buffer);
        read.map_err(|error| self.error.insert(error).kind().into())
    }
}
