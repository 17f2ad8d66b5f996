//! A file in the archive of a bounded ledger, on a volume that others can write.
//!
//! The input is the file's name, a line feed, and its content. That gets its checksum here.

use std::fs;

use byzantine_consensus::{Entries, Sequence};
use byzantine_proof::Digest;
use byzantine_store::ledger_archive::LedgerArchive;

use crate::service::chain;

/// Why no operation on files fails.
const WORKS: &str = "the temporary directory is writable";

pub(super) fn check(bytes: &[u8]) {
    first_piece(bytes);
}

/// The piece that has the first sequence in the file's name. It is in the file as it was read.
fn first_piece(bytes: &[u8]) -> Option<Entries> {
    let (name, content) = bytes.split_at(bytes.iter().position(|it| *it == b'\n')?);
    let (name, content) = (str::from_utf8(name).ok()?, &content[1..]);
    if name.len() > 255 || name.contains(['/', '\0']) || matches!(name, "" | "." | "..") {
        return None;
    }
    let (chain, root) = (chain(), tempfile::tempdir().expect(WORKS));
    let members = chain.current().membership();
    let directory = root
        .path()
        .join(format!("{:.16}", members.digest().to_string()));
    fs::create_dir(&directory).expect(WORKS);
    let file = [content, Digest::of(content).as_bytes()].concat();
    fs::write(directory.join(name), file).expect(WORKS);
    let archive = LedgerArchive::open(&[root.path().to_owned()], members).expect(WORKS);
    let first = Sequence(name.split('-').next()?.parse().ok()?);
    let reached = archive.reaches(first.next(), false);
    assert_eq!(
        reached,
        if archive.is_empty() {
            first.next()
        } else {
            first
        }
    );
    let piece = archive.piece(first, false).ok()?;
    assert!(piece.first <= first && first < piece.first + piece.entries.len() as u64);
    let encoded = borsh::to_vec(&piece).expect("writing to memory cannot fail");
    assert!(content.windows(encoded.len()).any(|it| it == encoded));
    Some(piece)
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_kept_input_gets_as_far_as_its_entries() {
        let piece = super::first_piece(include_bytes!("../../corpora/archive/whole"));
        assert_eq!(piece.map(|it| it.entries.len()), Some(2));
    }
}
