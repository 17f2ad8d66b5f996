//! How the app that served has ended. Whoever sees that records it: the sidecar, `byz run`, or the
//! app's guard.
//!
//! The record names the stamp of the serving record, so a later write or restore voids it, also one by
//! an earlier release. A start clears it. Until the app's files are synced, it counts only during this
//! boot, so a restart point does not wait for the disk.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};

use borsh::{BorshDeserialize, BorshSerialize};
use byzantine_proof::Digest;

use super::{BOOT_ID, SERVING_FILES, Stored, decode, encode};

/// The name of the record in the data directory.
const SERVING_STOP: &str = "serving-stop";

/// How often the serving record is read. A read may meet a write of the sidecar.
const READS: usize = 3;

/// The stop of an app, which covers the writes that it had when this was made.
pub struct StopRecord {
    data: PathBuf,
    stamp: u64,
    is_writing: bool,
    is_in_snapshot: bool,
}

#[derive(BorshSerialize, BorshDeserialize)]
pub(super) struct Stop {
    stamp: u64,
    boot: Option<Digest>,
    is_synced: bool,
    pub(super) has_saved: bool,
}

impl StopRecord {
    /// `None` unless the app's files are those of an app that served. `data` is the sidecar's data
    /// directory.
    pub fn begin(data: &Path) -> Option<Self> {
        let read = |_| decode::<Stored>(&fs::read(data.join(SERVING_FILES)).ok()?);
        let stored = (0..READS).find_map(read).filter(|it| it.stamp != 0)?;
        Some(Self {
            data: data.to_owned(),
            stamp: stored.stamp,
            is_writing: stored.extent?.is_writing(),
            is_in_snapshot: stored.is_in_snapshot,
        })
    }

    /// Whether the app had not responded to its last write.
    pub const fn is_writing(&self) -> bool {
        self.is_writing
    }

    /// Whether the app has got no write since its start from a snapshot, so that its stop cannot fail.
    pub fn has_nothing_to_save(data: &Path) -> bool {
        Self::begin(data).is_some_and(|it| it.is_in_snapshot)
    }

    /// The app got SIGTERM. It `has_saved` if all its processes then ended in order and in time. One
    /// with nothing to save counts as saved anyway.
    pub fn finish(&self, has_saved: bool) {
        let stop = Stop {
            stamp: self.stamp,
            boot: this_boot(),
            is_synced: false,
            has_saved: has_saved || self.is_in_snapshot,
        };
        // Without the record, the app counts as killed.
        let _ = stop.write(&self.data);
    }

    /// Makes a recorded stop durable, after the files in these directories.
    ///
    /// # Errors
    /// The system's. The stop then counts only until the machine restarts.
    pub fn sync(data: &Path, roots: &[PathBuf]) -> io::Result<()> {
        let stop = Self::begin(data).and_then(|it| Stop::read(data, it.stamp, this_boot()));
        let Some(mut stop) = stop.filter(|it| !it.is_synced) else {
            return Ok(());
        };
        for directory in roots.iter().map(PathBuf::as_path).chain([data]) {
            nix::unistd::syncfs(File::open(directory)?)?;
        }
        stop.is_synced = true;
        stop.write(data)?.sync_data()
    }

    /// The record's file. A guard locks it for as long as it may write to it.
    pub fn file(data: &Path) -> io::Result<File> {
        let mut options = File::options();
        options.read(true).write(true).create(true).truncate(false);
        options.open(data.join(SERVING_STOP))
    }

    /// Must precede each start of the app. It also reserves the space for the next stop.
    pub fn clear(data: &Path) {
        let cleared = Self::file(data).and_then(|it| it.write_all_at(&encode(&())?, 0));
        if cleared.is_err() {
            // There may be none.
            let _ = fs::remove_file(data.join(SERVING_STOP));
        }
    }
}

impl Stop {
    /// The stop of the app whose serving record has this stamp.
    pub(super) fn read(data: &Path, stamp: u64, boot: Option<Digest>) -> Option<Self> {
        let stop: Self = decode(&fs::read(data.join(SERVING_STOP)).ok()?)?;
        let is_intact = stop.is_synced || (boot.is_some() && stop.boot == boot);
        (stamp != 0 && stop.stamp == stamp && is_intact).then_some(stop)
    }

    fn write(&self, data: &Path) -> io::Result<File> {
        let file = StopRecord::file(data)?;
        file.write_all_at(&encode(self)?, 0).map(|()| file)
    }
}

fn this_boot() -> Option<Digest> {
    fs::read(BOOT_ID).ok().map(|it| Digest::of(&it))
}

#[cfg(test)]
mod tests {
    use super::super::{Held, ServingRecord};
    use super::*;

    /// Whether the app was terminated, and whether it has saved.
    fn claims(record: &ServingRecord) -> (bool, bool) {
        let is_terminated = matches!(record.held(), Held::Served(it) if it.is_terminated);
        (is_terminated, record.has_saved())
    }

    fn serving(data: &Path) -> ServingRecord {
        let mut record = ServingRecord::open(data, "v");
        record.begin_restore().unwrap();
        assert!(StopRecord::begin(data).is_none());
        record.begin_serving(4, false).unwrap();
        record
    }

    #[test]
    fn a_stop_outlasts_reads_and_the_sidecar_and_once_synced_a_reboot() {
        let data = tempfile::tempdir().unwrap();
        let data = data.path();
        let rebooted = || claims(&ServingRecord::open_during(data, "v", Some(b"later")));
        for has_saved in [false, true] {
            let mut record = serving(data);
            assert_eq!(claims(&record), (false, false));
            StopRecord::begin(data).unwrap().finish(has_saved);
            record.finish(5);
            record.note_terminated();
            assert_eq!(claims(&record), (true, has_saved));
            assert_eq!(claims(&ServingRecord::open(data, "v")), (true, has_saved));
            assert_eq!(claims(&ServingRecord::open(data, "other")), (false, false));
            assert_eq!(rebooted(), (false, false));
            StopRecord::sync(data, &[]).unwrap();
            assert_eq!(rebooted(), (true, has_saved));
        }
    }

    #[test]
    fn a_stop_fails_only_with_a_write_that_no_snapshot_has() {
        type Change = fn(&mut ServingRecord, &Path);
        let changes: [(Change, bool); 4] = [
            (|_, data| StopRecord::clear(data), true),
            (|record, _| record.begin_read(5), true),
            (|record, _| record.begin(5), false),
            (|record, data| *record = serving(data), false),
        ];
        for (number, (change, is_saved)) in changes.into_iter().enumerate() {
            let data = tempfile::tempdir().unwrap();
            let data = data.path();
            let mut record = serving(data);
            record.note_in_snapshot();
            change(&mut record, data);
            StopRecord::begin(data).unwrap().finish(false);
            assert_eq!(claims(&record), (true, is_saved), "{number}");
            assert_eq!(StopRecord::has_nothing_to_save(data), is_saved, "{number}");
        }
    }

    #[test]
    fn a_write_a_start_or_a_restore_voids_a_stop() {
        let changes: [fn(&mut ServingRecord, &Path); 5] = [
            |record, _| record.begin(6),
            // The app may have saved before it executed this write.
            |record, _| record.finish(5),
            |_, data| StopRecord::clear(data),
            |record, _| record.begin_restore().unwrap(),
            |record, data| {
                *record = serving(data);
                record.begin(5);
            },
        ];
        for (number, change) in changes.into_iter().enumerate() {
            let data = tempfile::tempdir().unwrap();
            let data = data.path();
            let mut record = serving(data);
            record.begin(5);
            StopRecord::begin(data).unwrap().finish(true);
            assert_eq!(claims(&record), (true, true));
            change(&mut record, data);
            for record in [record, ServingRecord::open(data, "v")] {
                assert_eq!(claims(&record), (false, false), "{number}");
            }
        }
    }
}
