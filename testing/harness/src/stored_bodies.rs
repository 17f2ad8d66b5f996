//! The large bodies in a replica's directory `blobs`, whether they have files of their own or not.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};

use byzantine_consensus::Blob;
use byzantine_store::blobs::PackedBodies;

/// The file with a body, and the body's offset in it. A file of its own counts once it is synced.
pub fn place(blobs: &Path, body: &[u8]) -> Option<(PathBuf, u64)> {
    let blob = Blob::of(body);
    let own = blobs.join(blob.digest.to_string());
    if own.exists() {
        return Some((own, 0));
    }
    let packed = PackedBodies::of(blobs);
    packed
        .place(&blob)
        .map(|(pack, offset)| (pack.to_owned(), offset))
}

/// Whether there is an intact copy, synced or not.
pub fn is_intact(blobs: &Path, body: &[u8]) -> bool {
    let blob = Blob::of(body);
    let own = blobs.join(blob.digest.to_string());
    let has_body = |file: PathBuf| fs::read(file).is_ok_and(|it| it == body);
    has_body(own.with_extension("new"))
        || has_body(own)
        || PackedBodies::of(blobs).read(&blob).is_some()
}

/// Changes one bit of a body, in its byte number `at`.
///
/// # Errors
/// If the body is not there.
pub fn corrupt(blobs: &Path, body: &[u8], at: usize) -> io::Result<()> {
    let (file, offset) = place(blobs, body).ok_or(io::ErrorKind::NotFound)?;
    let file = File::options().write(true).open(file)?;
    file.write_all_at(&[body[at] ^ 1], offset + at as u64)
}
