//! One file of the archive: its name, and its bytes.
//!
//! The name is `FIRST-LAST-ROOT.whole`, or `.bare` without bodies. The file has the line [`FORMAT`],
//! the pieces in Borsh, and the SHA-256 of both.

use std::fs::{self, File};
use std::io::{self, ErrorKind, Read as _};
use std::path::{Path, PathBuf};

use byzantine_consensus::{Entries, Sequence};
use byzantine_proof::Digest;

const FORMAT: &[u8] = b"byzantine-archive/1\n";

/// More than a segment and the longest piece together.
const MAX_FILE_BYTES: u64 = 64 << 20;

/// What a file's name says.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Segment {
    pub(super) first: Sequence,
    pub(super) last: Sequence,
    /// The root of the tree at `last`. A log that was restored from a backup may have another.
    pub(super) root: Digest,
    pub(super) is_whole: bool,
}

impl Segment {
    /// The segments in a directory, in no order. Other files are ignored.
    pub(super) fn list(directory: &Path) -> io::Result<Vec<Self>> {
        let mut segments = Vec::new();
        for entry in fs::read_dir(directory)? {
            segments.extend(entry?.file_name().to_str().and_then(Self::parse));
        }
        Ok(segments)
    }

    fn parse(name: &str) -> Option<Self> {
        let (stem, extension) = name.split_once('.')?;
        let mut parts = stem.splitn(3, '-');
        let segment = Self {
            first: Sequence(parts.next()?.parse().ok()?),
            last: Sequence(parts.next()?.parse().ok()?),
            root: Digest::from_hex(parts.next()?)?,
            is_whole: extension == "whole",
        };
        (segment.name() == name && segment.first <= segment.last).then_some(segment)
    }

    fn name(&self) -> String {
        let kind = if self.is_whole { "whole" } else { "bare" };
        format!(
            "{:020}-{:020}-{}.{kind}",
            self.first.0, self.last.0, self.root
        )
    }

    pub(super) fn path(&self, directory: &Path) -> PathBuf {
        directory.join(self.name())
    }

    pub(super) fn has(&self, sequence: Sequence) -> bool {
        (self.first..=self.last).contains(&sequence)
    }
}

pub(super) fn encode(pieces: &[Entries]) -> io::Result<Vec<u8>> {
    let mut bytes = FORMAT.to_vec();
    borsh::to_writer(&mut bytes, pieces)?;
    bytes.extend(*Digest::of(&bytes).as_bytes());
    Ok(bytes)
}

pub(super) fn read(path: &Path) -> io::Result<Vec<Entries>> {
    let invalid = |why| io::Error::new(ErrorKind::InvalidData, why);
    // Opening a pipe would wait for ever.
    if !fs::metadata(path)?.is_file() {
        return Err(invalid("it is not a regular file"));
    }
    let mut bytes = Vec::new();
    File::open(path)?
        .take(MAX_FILE_BYTES)
        .read_to_end(&mut bytes)?;
    let intact = bytes.split_last_chunk::<32>();
    let intact = intact.filter(|(content, digest)| Digest::of(content).as_bytes() == *digest);
    let (content, _) = intact.ok_or_else(|| invalid("it is truncated or corrupt"))?;
    let pieces = content.strip_prefix(FORMAT);
    borsh::from_slice(pieces.ok_or_else(|| invalid("it has the format of a later release"))?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_exact_name_of_a_segment_is_read() {
        let mut random = fastrand::Rng::with_seed(1);
        for _ in 0..2000 {
            let first = random.u64(..) >> random.u32(..64);
            let segment = Segment {
                first: Sequence(first),
                last: Sequence(random.u64(first..)),
                root: Digest::of(&first.to_le_bytes()),
                is_whole: random.bool(),
            };
            let name = segment.name();
            assert_eq!(Segment::parse(&name), Some(segment));
            assert_eq!(Segment::parse(&format!("{name}.new")), None);
            let mut other = name.clone();
            other.insert(random.usize(..=name.len()), random.char('+'..='z'));
            assert_eq!(Segment::parse(&other), None, "{other}");
        }
    }
}
