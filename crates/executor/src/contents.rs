//! Moves the long contents of answers from memory to the store.

use std::io;

use byzantine_consensus::Outcome;
use byzantine_consensus::limits::INLINE_BYTES;
use byzantine_store::blobs::BlobStore;
use byzantine_store::disk_space::{DiskMonitor, is_full, when_it_fits};

/// Puts a long content where it takes no memory; the answer names it.
///
/// The response to a write waits for space. That to a read is lost instead, since nothing of a
/// batch can be pruned before its end, and its responses may exceed the disk.
pub(super) async fn set_apart(
    blobs: &BlobStore,
    disk: &DiskMonitor,
    outcome: Outcome,
    is_read: bool,
) -> io::Result<Outcome> {
    let Some(mut answer) = outcome else {
        return Ok(outcome);
    };
    if answer.content.len() > INLINE_BYTES
        && let Some(blob) = answer.blob()
    {
        let content = std::mem::take(&mut answer.content);
        let kept = if !is_read {
            when_it_fits(|| blobs.keep(&blob, &content)).await
        } else if disk.admits_read() || blobs.contains(&blob) {
            blobs.keep(&blob, &content)
        } else {
            Err(io::ErrorKind::StorageFull.into())
        };
        if kept.as_ref().is_err_and(is_full) {
            tracing::warn!("dropped a large response to a read; free disk space");
            return Ok(None);
        }
        kept?;
    }
    Ok(Some(answer))
}

/// [`set_apart`] for one of several reads that run at once, so that their contents do not gather in
/// memory. One that cannot be stored is lost, as it is if it was streamed.
pub(super) async fn set_read_apart(
    blobs: &BlobStore,
    disk: &DiskMonitor,
    outcome: Outcome,
) -> Outcome {
    let stored = set_apart(blobs, disk, outcome, true).await;
    stored.unwrap_or_else(|error| {
        tracing::warn!(%error, "cannot store the response to a read; check the disk");
        None
    })
}
