//! Hashes files, and remembers the result for as long as a file is provably unchanged.
//!
//! The preloaded library sets modification times, so those prove nothing. The status change time,
//! which only the kernel sets, does. The cache is saved for the next process, but not used after a
//! reboot: a power failure can keep a file's times and lose its data.

use std::collections::HashMap;
use std::fs::{self, Metadata};
use std::io::{self, Read as _};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use borsh::{BorshDeserialize, BorshSerialize};
use byzantine_base::config::limits::{DIRECTORY_CHUNK_BYTES, DIRECTORY_FILE_BYTES};
use byzantine_base::error::SnapshotError;
use byzantine_proof::Digest;

use super::anchored_path::shown;
use super::files::{self, failed};
use super::listing::{Content, FileTime};

/// The kernel's clock for file times advances at least this often.
const CLOCK_TICK: Duration = Duration::from_millis(15);

/// How often file times advance on a file system that stores whole seconds.
const COARSE_TICK: Duration = Duration::from_secs(2);

const BOOT_ID: &str = "/proc/sys/kernel/random/boot_id";

/// The content of files, by device and inode.
pub(super) struct Hashes {
    path: PathBuf,
    known: HashMap<(u64, u64), Known>,
    unsaved: bool,
}

#[derive(BorshSerialize, BorshDeserialize)]
struct Known {
    modified: FileTime,
    changed: FileTime,
    content: Content,
    /// Whether the file was seen since the cache was last saved.
    #[borsh(skip)]
    seen: bool,
}

impl Hashes {
    /// Loads the cache in `path`; one that is missing, corrupt or from an earlier boot is empty.
    pub(super) fn load(path: PathBuf) -> Self {
        let saved = fs::read(&path).ok().and_then(|bytes| {
            let (checksum, body) = bytes.split_first_chunk::<32>()?;
            (seal(body)?.as_bytes() == checksum).then(|| borsh::from_slice(body).ok())?
        });
        Self {
            path,
            known: saved.unwrap_or_default(),
            unsaved: false,
        }
    }

    /// The content of the regular file `path`. If it must be read, `sink` gets each chunk.
    pub(super) fn content(
        &mut self,
        path: &Path,
        about: &Metadata,
        sink: &mut dyn FnMut(Digest, &[u8]),
    ) -> Result<Content, SnapshotError> {
        if let Some(known) = self.known.get_mut(&(about.dev(), about.ino()))
            && (known.modified, known.changed) == (files::modified(about), files::changed(about))
            && known.content.bytes == about.len()
        {
            known.seen = true;
            return Ok(known.content.clone());
        }
        if about.len() > DIRECTORY_FILE_BYTES {
            let limit = format!("is larger than {DIRECTORY_FILE_BYTES} bytes");
            return Err(SnapshotError::Limit {
                path: shown(path),
                limit,
            });
        }
        let content = hash(path, sink).map_err(failed(path))?;
        self.remember(about, &content);
        Ok(content)
    }

    pub(super) fn remember(&mut self, about: &Metadata, content: &Content) {
        let known = Known {
            modified: files::modified(about),
            changed: files::changed(about),
            content: content.clone(),
            seen: true,
        };
        self.known.insert((about.dev(), about.ino()), known);
        self.unsaved = true;
    }

    pub(super) fn clear(&mut self) {
        self.known.clear();
    }

    /// Forgets the files of a file system whose times cannot be trusted.
    pub(super) fn forget_device(&mut self, device: u64) {
        self.known.retain(|(known, _), _| *known != device);
    }

    /// Saves the files that were seen. Afterwards, any write gives one of them a new change time.
    pub(super) fn save(&mut self) {
        let now = SystemTime::now()
            .duration_since(UNIX_EPOCH)
            .unwrap_or_default();
        let (before, mut wait) = (self.known.len(), Duration::ZERO);
        self.known.retain(|_, known| {
            let FileTime {
                seconds,
                nanoseconds,
            } = known.changed;
            let changed = Duration::new(u64::try_from(seconds).unwrap_or(0), nanoseconds);
            let age = now.saturating_sub(changed);
            wait = wait.max(CLOCK_TICK.saturating_sub(age));
            std::mem::take(&mut known.seen) && (nanoseconds != 0 || age > COARSE_TICK)
        });
        std::thread::sleep(wait);
        if std::mem::take(&mut self.unsaved) || self.known.len() != before {
            // Without the file, the next process hashes everything again.
            let _ = self.write();
        }
    }

    fn write(&self) -> io::Result<()> {
        let body = borsh::to_vec(&self.known)?;
        let checksum = seal(&body).ok_or(io::ErrorKind::Unsupported)?;
        fs::write(&self.path, [checksum.as_bytes(), &body[..]].concat())
    }
}

/// Reads a file, and gives each chunk to `sink`.
pub(super) fn hash(path: &Path, sink: &mut dyn FnMut(Digest, &[u8])) -> io::Result<Content> {
    let file = files::open(path)?;
    let (mut bytes, mut chunks) = (0, Vec::new());
    let mut buffer = Vec::with_capacity(DIRECTORY_CHUNK_BYTES);
    while (&file)
        .take(DIRECTORY_CHUNK_BYTES as u64)
        .read_to_end(&mut buffer)?
        > 0
    {
        let digest = Digest::of(&buffer);
        sink(digest, &buffer);
        chunks.push(digest);
        bytes += buffer.len() as u64;
        buffer.clear();
    }
    Ok(Content { bytes, chunks })
}

/// A checksum that matches only during this boot.
fn seal(body: &[u8]) -> Option<Digest> {
    let boot = fs::read(BOOT_ID).ok()?;
    Some(Digest::tagged("byzantine-file-hashes/v1", &[&boot, body]))
}
