//! A view of the ledger's file as it was when it was opened, while the ledger goes on writing.
//!
//! Before a block of the file is overwritten, it is copied to the same offset of a sparse scratch
//! file. The view reads those blocks there, and its own writes go there too.

use std::collections::BTreeSet;
use std::fs::File;
use std::io;
use std::ops::{Bound, Range};
use std::os::unix::fs::FileExt as _;
use std::sync::{Arc, Mutex, Weak};

use byzantine_base::runtime::tasks::lock;
use redb::backends::FileBackend;
use redb::{BackendError, StorageBackend};

const BLOCK: usize = 4096;

/// The file for the ledger itself.
#[derive(Debug)]
pub(super) struct Live {
    file: FileBackend,
    /// Nothing is copied once the view is dropped.
    view: Weak<Mutex<Overlay>>,
}

/// The file as it was. It takes no locks, and never changes the file.
#[derive(Debug, Clone)]
pub(super) struct Frozen(Arc<Mutex<Overlay>>);

#[derive(Debug)]
struct Overlay {
    file: File,
    scratch: File,
    /// The blocks that the view reads from `scratch`.
    copied: BTreeSet<u64>,
    /// The length of the file when it was opened.
    original: u64,
    /// The length of the view.
    length: u64,
    /// Whether a block was overwritten without a copy.
    failed: bool,
}

impl Frozen {
    /// `reader` is a second handle of the same file, and `scratch` is empty.
    pub(super) fn new(file: FileBackend, reader: File, scratch: File) -> io::Result<(Live, Self)> {
        let original = reader.metadata()?.len();
        scratch.set_len(original)?;
        let overlay = Arc::new(Mutex::new(Overlay {
            file: reader,
            scratch,
            copied: BTreeSet::new(),
            original,
            length: original,
            failed: false,
        }));
        let view = Arc::downgrade(&overlay);
        Ok((Live { file, view }, Self(overlay)))
    }

    /// False after an I/O error of the scratch file, such as a full disk.
    pub(super) fn is_reliable(&self) -> bool {
        !lock(&self.0).failed
    }
}

impl Overlay {
    fn preserve(&mut self, bytes: Range<u64>) -> io::Result<()> {
        let mut buffer = [0; BLOCK];
        for block in blocks(bytes.start..bytes.end.min(self.original)) {
            if self.copied.insert(block) {
                let start = block * BLOCK as u64;
                let length =
                    usize::try_from(self.original - start).map_or(BLOCK, |it| it.min(BLOCK));
                let content = &mut buffer[..length];
                self.file.read_exact_at(content, start)?;
                if content.iter().any(|byte| *byte != 0) {
                    self.scratch.write_all_at(content, start)?;
                }
            }
        }
        Ok(())
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> io::Result<()> {
        let end = offset + out.len() as u64;
        if end <= self.original && self.copied.range(blocks(offset..end)).next().is_none() {
            return self.file.read_exact_at(out, offset);
        }
        let (mut offset, mut rest) = (offset, out);
        while !rest.is_empty() {
            let within = usize::try_from(offset % BLOCK as u64).unwrap_or_default();
            let (piece, later) = rest.split_at_mut(rest.len().min(BLOCK - within));
            let is_original =
                offset < self.original && !self.copied.contains(&(offset / BLOCK as u64));
            let source = if is_original {
                &self.file
            } else {
                &self.scratch
            };
            source.read_exact_at(piece, offset)?;
            (offset, rest) = (offset + piece.len() as u64, later);
        }
        Ok(())
    }

    fn noting_failure(&mut self, work: impl FnOnce(&mut Self) -> io::Result<()>) -> Done<()> {
        Ok(work(self).inspect_err(|_| self.failed = true)?)
    }
}

/// The blocks that these bytes touch.
fn blocks(bytes: Range<u64>) -> Range<u64> {
    if bytes.is_empty() {
        return 0..0;
    }
    bytes.start / BLOCK as u64..bytes.end.div_ceil(BLOCK as u64)
}

type Done<T> = Result<T, BackendError>;

impl StorageBackend for Frozen {
    fn len(&self) -> Done<u64> {
        Ok(lock(&self.0).length)
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Done<()> {
        Ok(lock(&self.0).read(offset, out)?)
    }

    fn set_len(&self, length: u64) -> Done<()> {
        lock(&self.0).noting_failure(|overlay| {
            overlay.length = length;
            overlay.scratch.set_len(length.max(overlay.original))
        })
    }

    fn sync_data(&self) -> Done<()> {
        Ok(())
    }

    fn write(&self, offset: u64, data: &[u8]) -> Done<()> {
        lock(&self.0).noting_failure(|overlay| {
            overlay.preserve(offset..offset + data.len() as u64)?;
            overlay.scratch.write_all_at(data, offset)
        })
    }
}

impl Live {
    /// A failure spoils the view, and must not stop the ledger.
    fn preserve(&self, bytes: Range<u64>) {
        if let Some(overlay) = self.view.upgrade() {
            let _ = lock(&overlay).noting_failure(|overlay| overlay.preserve(bytes));
        }
    }
}

impl StorageBackend for Live {
    fn len(&self) -> Done<u64> {
        self.file.len()
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Done<()> {
        self.file.read(offset, out)
    }

    fn set_len(&self, length: u64) -> Done<()> {
        self.preserve(length..u64::MAX);
        self.file.set_len(length)
    }

    fn sync_data(&self) -> Done<()> {
        self.file.sync_data()
    }

    fn write(&self, offset: u64, data: &[u8]) -> Done<()> {
        self.preserve(offset..offset + data.len() as u64);
        self.file.write(offset, data)
    }

    fn close(&self) -> Done<()> {
        self.file.close()
    }

    fn try_lock_range(&self, start: Bound<u64>, end: Bound<u64>) -> Done<bool> {
        self.file.try_lock_range(start, end)
    }

    fn try_lock_shared_range(&self, start: Bound<u64>, end: Bound<u64>) -> Done<bool> {
        self.file.try_lock_shared_range(start, end)
    }

    fn lock_range(&self, start: Bound<u64>, end: Bound<u64>) -> Done<()> {
        self.file.lock_range(start, end)
    }

    fn lock_shared_range(&self, start: Bound<u64>, end: Bound<u64>) -> Done<()> {
        self.file.lock_shared_range(start, end)
    }

    fn unlock_range(&self, start: Bound<u64>, end: Bound<u64>) -> Done<()> {
        self.file.unlock_range(start, end)
    }

    fn query_lock_range(&self, start: Bound<u64>, end: Bound<u64>) -> Done<bool> {
        self.file.query_lock_range(start, end)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn neither_side_sees_the_writes_of_the_other() {
        for seed in 0..50 {
            let mut random = fastrand::Rng::with_seed(seed);
            let mut expected = [(); 2].map(|()| vec![7; 9 * BLOCK + 100]);
            let file = tempfile::tempfile().unwrap();
            file.write_all_at(&expected[0], 0).unwrap();
            let (reader, scratch) = (file.try_clone().unwrap(), tempfile::tempfile().unwrap());
            let (live, view) = Frozen::new(FileBackend::new(file), reader, scratch).unwrap();
            let sides: [&dyn StorageBackend; 2] = [&live, &view];
            for _ in 0..20 {
                let side = random.usize(..2);
                if side == 0 && random.u8(..4) == 0 {
                    expected[0].resize(random.usize(1..12 * BLOCK), 0);
                    live.set_len(expected[0].len() as u64).unwrap();
                }
                let start = random.usize(..expected[side].len());
                let end = expected[side].len().min(start + random.usize(..2 * BLOCK));
                expected[side][start..end].fill(random.u8(..3));
                let written = &expected[side][start..end];
                sides[side].write(start as u64, written).unwrap();
                for (backend, expected) in sides.iter().zip(&expected) {
                    let start = random.usize(..expected.len());
                    let mut read = vec![9; expected.len() - start];
                    backend.read(start as u64, &mut read).unwrap();
                    assert!(read == expected[start..], "seed {seed}");
                }
            }
        }
    }
}
