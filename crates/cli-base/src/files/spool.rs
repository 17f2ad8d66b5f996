//! Request and response bodies of any size: short ones in memory, long ones in a file.
//!
//! File access blocks, so it runs in `block_in_place`.

mod body;
mod certified;
mod json;
mod quota;

use std::fs::File;
use std::io::{self, Write as _};
use std::path::PathBuf;

pub use body::Body;
use byzantine_proof::ContentHasher;
pub use certified::{complete, longest_on_the_wire};
pub use json::{print_json, write_json};
use quota::Charge;
pub use quota::Quota;
use tokio::task::block_in_place;

/// The largest body that any service accepts or certifies.
pub const MAX_BODY_BYTES: u64 = 1 << 30;

/// A longer body goes to a file.
pub const MEMORY_BYTES: usize = 256 << 10;

/// The longest body that stays in memory if no file can be created, as in a read-only container.
const FALLBACK_BYTES: usize = 16 << 20;

/// A body that cannot be stored or read on this machine.
#[derive(Debug, thiserror::Error)]
pub enum SpoolError {
    /// The body exceeds the size limit.
    #[error("the body is larger than {limit} bytes")]
    TooLong {
        /// The largest accepted size, in bytes.
        limit: u64,
    },
    /// The proxy's shared temporary space is used up.
    #[error("the proxy has no temporary space left for a body of {length} bytes")]
    Quota {
        /// The size that did not fit, in bytes.
        length: u64,
    },
    /// The temporary file for a long body cannot be used.
    #[error("cannot store a body in {}: {source}", std::env::temp_dir().display())]
    Temporary {
        /// The error that the operating system reported.
        source: io::Error,
    },
    /// The file that holds a body cannot be read.
    #[error("cannot read {}: {source}", .path.display())]
    Read {
        /// The file that holds the body.
        path: PathBuf,
        /// The error that the operating system reported.
        source: io::Error,
    },
}

impl SpoolError {
    /// The advice to show to the user after the error message.
    pub fn next_step(&self) -> &'static str {
        match self {
            Self::TooLong { .. } => "send less at a time: no service accepts more than 1 GiB",
            Self::Quota { .. } => "wait for other transfers to end, or raise --max-spool-bytes",
            Self::Temporary { .. } => {
                "free some space there, or set TMPDIR (TMP on Windows) to another directory"
            }
            Self::Read { .. } => "check the file, and do not change it while byz uses it",
        }
    }
}

/// Collects and hashes a body. Its file has no name, so it disappears however the process ends.
pub struct Spool {
    limit: u64,
    length: u64,
    hasher: ContentHasher,
    buffer: Vec<u8>,
    file: Option<File>,
    charge: Charge,
}

impl Spool {
    /// `limit` is the longest body that it takes.
    pub fn new(limit: u64, quota: &Quota) -> Self {
        Self {
            limit,
            length: 0,
            hasher: ContentHasher::default(),
            buffer: Vec::new(),
            file: None,
            charge: quota.charge(),
        }
    }

    /// Sets space aside for a body whose length is known, so that it cannot run out halfway.
    pub fn reserve(&mut self, length: u64) -> Result<(), SpoolError> {
        if length > self.limit {
            return Err(SpoolError::TooLong { limit: self.limit });
        }
        if length > MEMORY_BYTES as u64 && !self.charge.grow_to(length) {
            return Err(SpoolError::Quota { length });
        }
        Ok(())
    }

    /// The number of bytes that were pushed so far.
    #[expect(clippy::len_without_is_empty, reason = "nothing needs it")]
    pub fn len(&self) -> u64 {
        self.length
    }

    /// Appends `bytes`, and moves the body to a temporary file when the memory buffer is full.
    pub fn push(&mut self, bytes: &[u8]) -> Result<(), SpoolError> {
        self.reserve(self.length + bytes.len() as u64)?;
        self.length += bytes.len() as u64;
        self.hasher.update(bytes);
        if self.buffer.len() + bytes.len() <= MEMORY_BYTES {
            self.buffer.extend_from_slice(bytes);
            return Ok(());
        }
        block_in_place(|| self.write_through(bytes)).map_err(temporary)
    }

    /// Writes out what is still buffered, and returns the complete body.
    pub fn finish(self) -> Result<Body, SpoolError> {
        let content = self.hasher.finish();
        let Some(mut file) = self.file else {
            return Ok(Body::in_memory(self.buffer.into(), content));
        };
        block_in_place(|| file.write_all(&self.buffer)).map_err(temporary)?;
        Ok(Body::spooled(file, content, self.charge))
    }

    /// Writes the buffer and then `bytes` to the file.
    fn write_through(&mut self, bytes: &[u8]) -> io::Result<()> {
        let file = match &mut self.file {
            Some(file) => file,
            None => match tempfile::tempfile() {
                Ok(file) => self.file.insert(file),
                Err(_) if self.length <= FALLBACK_BYTES as u64 => {
                    self.buffer.extend_from_slice(bytes);
                    return Ok(());
                }
                Err(error) => return Err(error),
            },
        };
        file.write_all(&self.buffer)?;
        self.buffer.clear();
        file.write_all(bytes)
    }
}

fn temporary(source: io::Error) -> SpoolError {
    SpoolError::Temporary { source }
}

#[cfg(test)]
mod tests {
    use byzantine_proof::Content;

    use super::*;

    #[test]
    fn a_body_is_the_same_in_memory_and_in_a_file() {
        for length in [0, 1, MEMORY_BYTES, MEMORY_BYTES + 1, 3 * MEMORY_BYTES + 7] {
            let bytes: Vec<u8> = (0..=250).cycle().take(length).collect();
            for piece in [1000, MEMORY_BYTES + 5] {
                let mut spool = Spool::new(length as u64, &Quota::unlimited());
                bytes.chunks(piece).for_each(|it| spool.push(it).unwrap());
                assert!(matches!(spool.push(b"x"), Err(SpoolError::TooLong { .. })));
                let body = spool.finish().unwrap();
                assert_eq!(body.content().unwrap(), Content::of(&bytes));
                assert!(body.prefix(length + 1).unwrap() == bytes);
                let (rest, expected) = (body.skip(length as u64 / 2), &bytes[length / 2..]);
                assert_eq!(rest.content().unwrap(), Content::of(expected));
            }
        }
    }
}
