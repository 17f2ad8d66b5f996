//! A pack: one file with many short bodies, which one sync makes durable.
//!
//! It begins with a table of 256 rows of 64 bytes, and the bodies follow. A row ends with the CRC-32C of
//! its other bytes, and none spans two sectors. Numbers are big-endian.
//!
//! | Row | Contents |
//! |---|---|
//! | 0 | `byzantine-pack/1`, and how many of the next rows have been synced (4 bytes) |
//! | 1 to 255 | A body's digest, offset (4 bytes) and length (4 bytes); `removed`; or zeros, if it was never written |

use std::fs::{self, File};
use std::io::{self, ErrorKind, Read as _, Seek as _};
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};

use bytes::Bytes;
use byzantine_base::config::limits::{PACK_BYTES, SHORT_BYTES};
use byzantine_consensus::Blob;
use byzantine_proof::Digest;

/// The directory of the packs, within that of the bodies.
pub(super) const PACKS: &str = "packs";

const FORMAT: &[u8; 16] = b"byzantine-pack/1";
const REMOVED: &[u8] = b"removed";
const ROW_BYTES: u32 = 64;
const BODIES: u32 = 255;
pub(super) const TABLE_BYTES: u32 = (1 + BODIES) * ROW_BYTES;

type Row = [u8; ROW_BYTES as usize];

/// Where a body lies in its pack.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Extent {
    pub(super) offset: u32,
    pub(super) length: u32,
    row: u8,
}

impl Extent {
    /// It sorts before all others.
    pub(super) const LOWEST: Self = Self {
        offset: 0,
        length: 0,
        row: 0,
    };

    /// Takes the body out of the table. If that is lost, a start finds the body again.
    pub(super) fn mark_removed(self, pack: &Path) -> io::Result<()> {
        let file = File::options().write(true).open(pack)?;
        file.write_all_at(&row(&[REMOVED]), u64::from(self.row) * u64::from(ROW_BYTES))
    }

    pub(super) fn end(self) -> u64 {
        u64::from(self.offset) + u64::from(self.length)
    }

    /// The bytes, if they have that digest.
    pub(super) fn read(self, file: &File, digest: &Digest) -> io::Result<Option<Bytes>> {
        let mut bytes = vec![0; self.length as usize];
        file.read_exact_at(&mut bytes, self.offset.into())?;
        Ok((Digest::of(&bytes) == *digest).then(|| bytes.into()))
    }
}

/// An intact row of a table.
#[derive(Debug, Clone, Copy)]
pub(super) struct Listed {
    pub(super) digest: Digest,
    pub(super) extent: Extent,
    /// If not, a power failure may have kept the row and lost the body.
    pub(super) is_synced: bool,
}

/// What a pack says that it holds.
#[derive(Debug)]
pub(super) struct Table {
    pub(super) bodies: Vec<Listed>,
    /// Whether the file may have a body, or a part of one, that was synced and is not listed.
    pub(super) is_damaged: bool,
    pub(super) file_bytes: u64,
}

impl Table {
    pub(super) fn read(mut file: &File) -> io::Result<Self> {
        file.rewind()?;
        let mut bytes = Vec::with_capacity(TABLE_BYTES as usize);
        file.take(TABLE_BYTES.into()).read_to_end(&mut bytes)?;
        Ok(Self::parse(&bytes, file.metadata()?.len()))
    }

    fn parse(bytes: &[u8], file_bytes: u64) -> Self {
        let rows: &[Row] = bytes.as_chunks().0;
        let synced = rows.first().and_then(contents);
        let synced = synced.and_then(|it| number(it.strip_prefix(FORMAT)?));
        let is_blank = |row: &Row| *row == [0; ROW_BYTES as usize];
        let has_lost_start = file_bytes > TABLE_BYTES.into() && rows.iter().take(2).all(is_blank);
        let (mut bodies, mut is_damaged, removed) = (Vec::new(), has_lost_start, row(&[REMOVED]));
        for (position, row) in (0..=u8::MAX).zip(rows).skip(1) {
            let is_synced = Some(u32::from(position)) <= synced;
            match contents(row).and_then(|it| body_of(it, position)) {
                Some((digest, extent)) if extent.end() <= file_bytes => bodies.push(Listed {
                    digest,
                    extent,
                    is_synced,
                }),
                None if *removed == *row => {}
                None if !is_blank(row) => is_damaged = true,
                _ => is_damaged |= is_synced,
            }
        }
        Self {
            bodies,
            is_damaged,
            file_bytes,
        }
    }
}

fn body_of(contents: &[u8], row: u8) -> Option<(Digest, Extent)> {
    let (digest, rest) = contents.split_first_chunk()?;
    let (offset, length) = (number(rest)?, number(rest.get(4..)?)?);
    let is_valid = offset >= TABLE_BYTES && length as usize <= SHORT_BYTES;
    is_valid.then_some((
        Digest::from_bytes(*digest),
        Extent {
            offset,
            length,
            row,
        },
    ))
}

fn number(bytes: &[u8]) -> Option<u32> {
    bytes.first_chunk().copied().map(u32::from_be_bytes)
}

fn contents(row: &Row) -> Option<&[u8]> {
    let (contents, checksum) = row.split_last_chunk()?;
    (crc32c::crc32c(contents).to_be_bytes() == *checksum).then_some(contents)
}

fn row(parts: &[&[u8]]) -> Vec<u8> {
    let mut row = parts.concat();
    row.resize(ROW_BYTES as usize - 4, 0);
    row.extend(crc32c::crc32c(&row).to_be_bytes());
    row
}

/// Overwrites what lies between the table, the `used` bodies and the end with zeros, durably.
pub(super) fn erase_around(file: &File, mut used: Vec<Extent>, file_bytes: u64) -> io::Result<()> {
    used.sort_unstable();
    let ends = used.iter().map(|it| it.end());
    let starts = used.iter().map(|it| it.offset.into()).chain([file_bytes]);
    let gaps = [TABLE_BYTES.into()].into_iter().chain(ends).zip(starts);
    let gaps: Vec<(u64, u64)> = gaps.filter(|(from, to)| from < to).collect();
    if gaps.is_empty() {
        return Ok(());
    }
    // No row may outlast its body, which a start would then take for intact.
    file.sync_data()?;
    for (from, to) in gaps {
        let length = usize::try_from(to - from).map_err(io::Error::other)?;
        file.write_all_at(&vec![0; length], from)?;
    }
    file.sync_data()
}

/// The packs in a directory of bodies. Links and special files are left out.
pub(super) fn paths(bodies: &Path) -> io::Result<Vec<PathBuf>> {
    let entries = match fs::read_dir(bodies.join(PACKS)) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Vec::new()),
        entries => entries?,
    };
    let mut paths = Vec::new();
    for entry in entries {
        let entry = entry?;
        paths.extend(entry.file_type()?.is_file().then(|| entry.path()));
    }
    Ok(paths)
}

/// How far a pack is filled.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Fill {
    bodies: u32,
    end: u32,
}

impl Fill {
    pub(super) const EMPTY: Self = Self {
        bodies: 0,
        end: TABLE_BYTES,
    };

    pub(super) const fn is_full(self) -> bool {
        self.bodies == BODIES || self.end >= PACK_BYTES
    }

    /// Appends a short body to a pack that is not full. After an error it is filled as before.
    pub(super) fn append(&mut self, file: &File, blob: &Blob, bytes: &[u8]) -> io::Result<Extent> {
        let (offset, length) = (
            self.end,
            u32::try_from(bytes.len()).map_err(io::Error::other)?,
        );
        let position = u8::try_from(1 + self.bodies).map_err(io::Error::other)?;
        file.write_all_at(bytes, offset.into())?;
        let listed = row(&[
            blob.digest.as_bytes(),
            &offset.to_be_bytes(),
            &length.to_be_bytes(),
        ]);
        file.write_all_at(&listed, ((1 + self.bodies) * ROW_BYTES).into())?;
        (self.bodies, self.end) = (self.bodies + 1, offset + length);
        Ok(Extent {
            offset,
            length,
            row: position,
        })
    }

    /// Records that the pack is synced this far. If that is lost, a start only checks more bodies.
    pub(super) fn note_synced(self, file: &File) -> io::Result<()> {
        file.write_all_at(&row(&[FORMAT, &self.bodies.to_be_bytes()]), 0)
    }

    /// Takes the later bodies out of the table.
    pub(super) fn cut(self, file: &File) -> io::Result<()> {
        let zeros = vec![0; ((BODIES - self.bodies) * ROW_BYTES) as usize];
        file.write_all_at(&zeros, ((1 + self.bodies) * ROW_BYTES).into())
    }
}
