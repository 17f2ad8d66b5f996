//! Rule 84: which writes the files of a `Directory` app contain.
//!
//! The record is updated around each write without a sync, so it is exact only until the machine
//! restarts. Whether the files are those of a serving app at all is always durable. The versions of
//! the app may share their directories, so they share one record.
//! It is the file `serving-files`.
//!
//! `serving-stop` says that the app got SIGTERM after its last write, and whether it then exited
//! cleanly. The sidecar, `byz run` or the app's guard writes it, whichever sees the end, and each
//! write, start or restore voids it. When a replica stops, the app's files are synced and then the
//! record. At a restart point neither is, so the record counts only until the machine restarts. An
//! app that has got no write since its start from a clean snapshot has nothing to save, so any exit
//! after SIGTERM is recorded as clean, without a warning.

mod stop;

use std::fs::{self, File, OpenOptions};
use std::hash::{BuildHasher as _, RandomState};
use std::io;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use borsh::{BorshDeserialize, BorshSerialize};
use byzantine_proof::Digest;
use stop::Stop;
pub use stop::StopRecord;

/// The name of the record in the data directory.
pub const SERVING_FILES: &str = "serving-files";

const BOOT_ID: &str = "/proc/sys/kernel/random/boot_id";

/// The length of a record without its checksum. It never changes, so an update needs no space and is
/// a single write.
const BYTES: usize = 124;

/// Which writes some files contain. The default says nothing.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub struct Extent {
    /// They have every write up to this call.
    pub finished: u64,
    /// They have no write after this call, if that is known.
    pub begun: Option<u64>,
    /// Whether the app has given a response that was not the certified one.
    pub is_outvoted: bool,
    /// Whether it got SIGTERM after its last write.
    pub is_terminated: bool,
}

impl Extent {
    fn is_writing(self) -> bool {
        self.begun > Some(self.finished)
    }
}

/// What the app's directories hold.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Held {
    /// The record is unreadable, or absent as after an upgrade from an earlier release.
    #[default]
    Unknown,
    /// A restore or a replay has not finished, or the files are another version's.
    Unfinished,
    /// The files of an app that has served, with the writes that the files contain.
    Served(Extent),
}

/// The record of one replica. The default records nothing.
#[derive(Default)]
pub struct ServingRecord {
    place: Option<Place>,
    file: Option<File>,
    held: Held,
    stamp: u64,
    open_read: Option<u64>,
    is_in_snapshot: bool,
}

struct Place {
    data: PathBuf,
    path: PathBuf,
    version: Digest,
    boot: Option<Digest>,
}

#[derive(BorshSerialize, BorshDeserialize)]
struct Stored {
    version: Digest,
    boot: Option<Digest>,
    extent: Option<Extent>,
    /// Changes with each restore, and when a write begins or ends. Earlier releases leave it 0.
    stamp: u64,
    /// A read that was sent, and has no response. Earlier releases leave it empty.
    open_read: Option<u64>,
    /// Whether the app has got no write since the snapshot that it starts from. Earlier releases
    /// leave it false.
    is_in_snapshot: bool,
}

/// Whether the app's directories hold the files from which the version with this label has served.
/// `data` is the sidecar's data directory.
pub fn has_served_files(data: &Path, label: &str) -> bool {
    ServingRecord::open(data, label).has_served()
}

impl ServingRecord {
    /// The record of the app version with this label.
    pub fn open(data: &Path, label: &str) -> Self {
        Self::open_during(data, label, fs::read(BOOT_ID).ok().as_deref())
    }

    fn open_during(data: &Path, label: &str, boot: Option<&[u8]>) -> Self {
        let place = Place {
            data: data.to_owned(),
            path: data.join(SERVING_FILES),
            version: Digest::of(label.as_bytes()),
            boot: boot.map(Digest::of),
        };
        let effect = "it is unknown which writes the app's files contain";
        let stored =
            crate::record::load_or(&place.path, |bytes| decode::<Stored>(&bytes), None, effect);
        let stamp = stored.as_ref().map_or(0, |it| it.stamp);
        let open_read = stored.as_ref().and_then(|it| it.open_read);
        let held = stored.map_or(Held::Unknown, |stored| {
            let is_exact = place.boot.is_some() && stored.boot == place.boot;
            let extent = stored.extent.filter(|_| stored.version == place.version);
            extent.map_or(Held::Unfinished, |it| {
                let begun = it.begun.filter(|_| is_exact);
                Held::Served(Extent { begun, ..it })
            })
        });
        Self {
            place: Some(place),
            file: None,
            held,
            stamp,
            open_read,
            is_in_snapshot: false,
        }
    }

    /// Whether the directories hold the files of an app that served.
    pub const fn has_served(&self) -> bool {
        matches!(self.held, Held::Served(_))
    }

    /// Includes a stop that another process has recorded meanwhile.
    pub fn held(&self) -> Held {
        match self.held {
            Held::Served(extent) if self.stop().is_some() => Held::Served(Extent {
                is_terminated: true,
                ..extent
            }),
            held => held,
        }
    }

    /// Whether the app got SIGTERM after its last write, then ended in order within its grace period,
    /// and no power failure can have undone what it wrote.
    pub fn has_saved(&self) -> bool {
        self.stop().is_some_and(|it| it.has_saved)
    }

    fn stop(&self) -> Option<Stop> {
        let place = self.place.as_ref()?;
        self.has_served()
            .then(|| Stop::read(&place.data, self.stamp, place.boot))?
    }

    /// Must precede any change to the files that is not the app's own.
    pub fn begin_restore(&mut self) -> io::Result<()> {
        self.is_in_snapshot = false;
        self.set_durably(Held::Unfinished)
    }

    /// The app has all calls up to this one, and serves.
    pub fn begin_serving(&mut self, applied: u64, is_outvoted: bool) -> io::Result<()> {
        (self.stamp, self.open_read) = (RandomState::new().hash_one(applied), None);
        self.set_durably(Held::Served(Extent {
            finished: applied,
            begun: Some(applied),
            is_outvoted,
            is_terminated: false,
        }))
    }

    /// The app starts from a snapshot with all of its writes, so until the next one no stop loses any.
    pub fn note_in_snapshot(&mut self) {
        self.is_in_snapshot = self.has_served();
        self.update(|_| {});
    }

    /// A write is about to be sent.
    pub fn begin(&mut self, call: u64) {
        self.is_in_snapshot = false;
        (self.stamp, self.open_read) = (self.stamp.wrapping_add(1), None);
        self.update(|it| {
            (it.finished, it.begun) = (call.saturating_sub(1), Some(call));
            it.is_terminated = false;
        });
    }

    /// A read is about to be sent. It may change files too, as one that counts visits does.
    pub fn begin_read(&mut self, call: u64) {
        self.open_read = Some(call);
        self.update(|_| {});
    }

    /// The read that was sent to the app and has no response, if any.
    pub const fn open_read(&self) -> Option<u64> {
        self.open_read
    }

    /// The app has responded to a call.
    pub fn finish(&mut self, call: u64) {
        if matches!(self.held, Held::Served(it) if it.is_writing()) {
            self.stamp = self.stamp.wrapping_add(1);
        }
        self.open_read = None;
        self.update(|it| it.finished = call);
    }

    /// The app got SIGTERM. This adds nothing to a stop that is recorded already.
    pub fn note_terminated(&mut self) {
        let place = self.place.as_ref().filter(|_| self.stop().is_none());
        if let Some(record) = place.and_then(|it| StopRecord::begin(&it.data)) {
            record.finish(false);
        }
    }

    /// Records that the app has given a response that was not the certified one.
    pub fn note_outvoted(&mut self) {
        self.update(|it| it.is_outvoted = true);
    }

    /// The files are those of an agreed snapshot again, and the app has not been outvoted since.
    pub fn note_agreed(&mut self) {
        self.update(|it| it.is_outvoted = false);
    }

    fn update(&mut self, change: impl FnOnce(&mut Extent)) {
        if let Held::Served(extent) = &mut self.held {
            change(extent);
            // An older record only claims fewer writes than the files have.
            let _ = self.write(self.held);
        }
    }

    fn set_durably(&mut self, held: Held) -> io::Result<()> {
        // What this process has not written may be the record of another version.
        if (held, self.held) != (Held::Unfinished, Held::Unfinished) || self.file.is_none() {
            self.write(held)?;
            if let Some((file, place)) = self.file.as_ref().zip(self.place.as_ref()) {
                file.sync_data()?;
                byzantine_files::sync_parent(&place.path)?;
            }
            self.held = held;
        }
        Ok(())
    }

    fn write(&mut self, held: Held) -> io::Result<()> {
        let Some(place) = &self.place else {
            return Ok(());
        };
        let stored = Stored {
            version: place.version,
            boot: place.boot,
            extent: match held {
                Held::Served(extent) => Some(extent),
                Held::Unknown | Held::Unfinished => None,
            },
            stamp: self.stamp,
            open_read: self.open_read,
            is_in_snapshot: self.is_in_snapshot,
        };
        let mut options = OpenOptions::new();
        let file = match &mut self.file {
            Some(file) => file,
            closed => closed.insert(options.write(true).create(true).open(&place.path)?),
        };
        file.write_all_at(&encode(&stored)?, 0)
    }
}

fn encode(record: &impl BorshSerialize) -> io::Result<Vec<u8>> {
    let mut bytes = borsh::to_vec(record)?;
    bytes.resize(BYTES, 0);
    bytes.extend(crc32c::crc32c(&bytes).to_be_bytes());
    Ok(bytes)
}

fn decode<T: BorshDeserialize>(bytes: &[u8]) -> Option<T> {
    let (mut body, checksum) = bytes.split_at_checked(BYTES)?;
    let is_intact = crc32c::crc32c(body).to_be_bytes() == checksum;
    T::deserialize(&mut body).ok().filter(|_| is_intact)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn found(data: &Path, label: &str, boot: &[u8]) -> Held {
        ServingRecord::open_during(data, label, Some(boot)).held()
    }

    fn served(finished: u64, begun: Option<u64>) -> Held {
        Held::Served(Extent {
            finished,
            begun,
            ..Extent::default()
        })
    }

    #[test]
    fn a_killed_process_leaves_the_range_of_uncertain_writes() {
        let data = tempfile::tempdir().unwrap();
        let data = data.path();
        let mut record = ServingRecord::open_during(data, "v", Some(b"boot"));
        assert_eq!(record.held(), Held::Unknown);
        record.begin_restore().unwrap();
        record.begin(3);
        record.finish(3);
        assert_eq!(found(data, "v", b"boot"), Held::Unfinished);

        record.begin_serving(4, false).unwrap();
        record.begin(7);
        assert_eq!(found(data, "v", b"boot"), served(6, Some(7)));
        record.finish(7);
        assert_eq!(found(data, "v", b"boot"), served(7, Some(7)));
        assert_eq!(found(data, "v", b"later boot"), served(7, None));
        assert_eq!(found(data, "other version", b"boot"), Held::Unfinished);

        let mut next = ServingRecord::open_during(data, "other version", Some(b"boot"));
        next.begin_restore().unwrap();
        assert_eq!(found(data, "v", b"boot"), Held::Unfinished);
    }

    #[test]
    fn a_record_with_any_changed_byte_claims_nothing() {
        let data = tempfile::tempdir().unwrap();
        let (data, path) = (data.path(), data.path().join(SERVING_FILES));
        let mut record = ServingRecord::open_during(data, "v", Some(b"boot"));
        record.begin_serving(4, false).unwrap();
        let intact = fs::read(&path).unwrap();
        for place in 0..intact.len() {
            let mut bytes = intact.clone();
            bytes[place] ^= 1;
            fs::write(&path, &bytes).unwrap();
            assert_eq!(found(data, "v", b"boot"), Held::Unknown, "{place}");
            fs::write(&path, &intact[..place]).unwrap();
            assert_eq!(found(data, "v", b"boot"), Held::Unknown, "{place}");
        }
    }
}
