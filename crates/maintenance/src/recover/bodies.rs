//! The large bodies of a survivor.

use std::path::Path;

use byzantine_consensus::{Blob, KnownRequest, Record, Sequence};
use byzantine_proof::Digest;
use byzantine_store::blobs::PackedBodies;
use byzantine_store::ledger::Ledger;

use super::files;

/// The large bodies of the requests in the record of a batch.
pub(super) fn large_bodies(record: &Record) -> impl Iterator<Item = Blob> {
    let requests = match record {
        Record::Batch(_, requests) => &requests[..],
        _ => &[],
    };
    requests
        .iter()
        .filter_map(|it| KnownRequest::parse(it)?.blob)
}

pub(super) fn is_intact(blob: &Blob, data: &Path, packed: &PackedBodies) -> bool {
    packed.read(blob).is_some() || files::find_body(data, blob).is_some()
}

/// The last one up to `covered` that is corrupt or missing, and its sequence. The search ends at an
/// entry that cannot be read, which an installation reports if it needs that entry.
pub(super) fn last_corrupt(
    ledger: &Ledger,
    covered: Sequence,
    is_intact: impl Fn(&Blob) -> bool,
) -> Option<(Sequence, Digest)> {
    let (mut next, mut last) = (ledger.first_bodies().max(Sequence(1)), None);
    let covered = covered.min(ledger.sequence());
    while let Ok(Some(piece)) = ledger.entries_between((next, covered), true)
        && !piece.entries.is_empty()
    {
        for entry in &piece.entries {
            if let Some(blob) = entry.blobs().iter().find(|it| !is_intact(it)) {
                last = Some((next, blob.digest));
            }
            next = next.next();
        }
    }
    last
}
