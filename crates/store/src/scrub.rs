//! Reads the large bodies that the ledger names, slowly, so that damage is repaired while peers still
//! have intact copies.

use std::sync::Arc;
use std::time::Duration;

use byzantine_base::runtime::tasks::run_blocking;
use byzantine_consensus::Blob;
use tokio::time::sleep;

use super::blobs::BlobStore;
use super::ledger::Ledger;

/// Leaves the disk to the recovery after a start.
const START_DELAY: Duration = Duration::from_secs(10);

const PASS_INTERVAL: Duration = Duration::from_hours(24);

/// Between two checks of the bodies that are known to be damaged.
const RECHECK_INTERVAL: Duration = Duration::from_mins(1);

/// The pauses that limit the rate: 20 files or 4 MB a second.
const FILE_PAUSE: Duration = Duration::from_millis(50);
const BYTE_PAUSE: Duration = Duration::from_nanos(250);

/// Checks every body once a day, until it is dropped.
pub async fn check_all(ledger: Arc<Ledger>, blobs: Arc<BlobStore>) {
    sleep(START_DELAY).await;
    loop {
        let mut last = None;
        loop {
            let ledger = Arc::clone(&ledger);
            match run_blocking(move || ledger.blob_after(last)).await {
                Ok(Some(blob)) => {
                    check(&blobs, &blob).await;
                    last = Some(blob.digest);
                }
                Ok(None) => break,
                Err(error) => break tracing::warn!(%error, "cannot list the large bodies to check"),
            }
        }
        sleep(PASS_INTERVAL).await;
    }
}

/// Checks damaged bodies again, until it is dropped: a read error may pass, and a peer may return.
pub async fn recheck_damaged(ledger: Arc<Ledger>, blobs: Arc<BlobStore>) {
    loop {
        sleep(RECHECK_INTERVAL).await;
        for blob in blobs.damage().all() {
            let ledger = Arc::clone(&ledger);
            let is_named = run_blocking(move || ledger.names_blob(&blob.digest).unwrap_or(true));
            if is_named.await || blobs.is_needed(&blob) {
                check(&blobs, &blob).await;
            }
        }
    }
}

/// The store notes the result.
async fn check(blobs: &BlobStore, blob: &Blob) {
    if let Ok(mut reader) = blobs.checker(blob) {
        while let Ok(Some(chunk)) = reader.chunk().await {
            sleep(BYTE_PAUSE * u32::try_from(chunk.len()).unwrap_or(u32::MAX)).await;
        }
    }
    sleep(FILE_PAUSE).await;
}
