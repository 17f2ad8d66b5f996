//! The table of a pack: whatever it lists, a body that is read has its digest.

use std::fs;

use byzantine_consensus::Blob;
use byzantine_store::blobs::{BlobStore, PackedBodies};

const ROW_BYTES: usize = 64;
const TABLE_BYTES: usize = 16 << 10;

/// Each 60 bytes of the input get a checksum and make a row. One body follows the table.
pub(super) fn check(bytes: &[u8]) {
    let body = vec![7; 9000];
    let mut pack = Vec::new();
    for contents in bytes.chunks(ROW_BYTES - 4) {
        pack.extend(contents);
        pack.extend(crc32c::crc32c(contents).to_be_bytes());
    }
    pack.resize(TABLE_BYTES, 0);
    pack.extend(&body);
    let home = tempfile::tempdir().expect("a directory can be made");
    let packs = home.path().join("packs");
    let written = fs::create_dir(&packs).and_then(|()| fs::write(packs.join("pack"), pack));
    written.expect("a file can be written");
    let blob = Blob::of(&body);
    let found = PackedBodies::of(home.path()).read(&blob);
    assert!(found.as_ref().is_none_or(|it| *it == body));
    let store = BlobStore::open(home.path().to_owned(), |_| true).expect("any pack can be opened");
    let read = store.read(&blob).ok();
    assert!(read.is_none() || read == found);
}
