//! The disk budget that the writers of a replica share.
//!
//! They stop one after another as free space falls, so that the driver, which prunes, outlasts those
//! that fill the disk. Each resumes by itself.
//!
//! | Free space below | Effect |
//! |---|---|
//! | twice [`Space::low`] | A bounded ledger keeps bodies only for `http.keyRetention` |
//! | [`Space::low`] | The gateway refuses new requests, and the driver prunes |
//! | half of it | Large responses to reads are dropped |
//! | a third | The executor waits |
//! | a quarter | The driver only prunes |
//! | an eighth | No large body is written |
//! | a sixteenth | No body is moved out of a pack that is mostly unused |
//! | [`WRITABLE`] | Nothing is written, and a starting replica waits |

use std::fs;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU8, AtomicU64, Ordering};
use std::time::Duration;

use byzantine_base::runtime::tasks::lock;
use nix::sys::statvfs::statvfs;
use tokio::time::Instant;

/// How much free space a disk has.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum FreeSpace {
    /// Enough to go on.
    Enough,
    /// For what was accepted, and to free space.
    Little,
    /// To start, and no more.
    None,
}

/// Free space is low at less than this part of the disk, within two bounds.
const PART: u64 = 8;
const LITTLE: std::ops::RangeInclusive<u64> = 40_000_000..=256_000_000;

/// And none with less than this part of that.
const NONE: u64 = 4;

/// The parts of it that responses to reads, calls to the app, and all large bodies leave free.
const READS: u64 = 2;
const CALLS: u64 = 3;
const BODIES: u64 = 8;

/// The part that moved bodies leave free. One pack's take less than the difference to [`BODIES`].
const MOVES: u64 = 16;

/// The least free space with which opening and pruning the ledger are attempted.
const WRITABLE: u64 = 64 << 10;

/// Between two attempts of a writer that waits for space.
pub const RETRY_INTERVAL: Duration = Duration::from_millis(250);

/// The shortest and the longest time between two of the driver's measurements, in milliseconds.
const MEASURE_MILLISECONDS: std::ops::RangeInclusive<u64> = 50..=1000;

/// How fast a disk is assumed to fill at most: 1 GB a second.
const BYTES_PER_MILLISECOND: u64 = 1_000_000;

/// Large bodies leave a further eighth of the disk free, but no more than this.
const MAX_RESERVE: u64 = 2 << 30;

/// In the data directory: has the next start compact the ledger.
const COMPACTION_MARK: &str = "ledger.compact";

/// The size of a disk and its free space, in bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Space {
    /// The capacity of the file system.
    pub total: u64,
    /// The bytes that are still available for writing.
    pub free: u64,
}

impl Space {
    /// A disk that does not answer is assumed to have space: a write will fail.
    pub fn of(directory: &Path) -> Self {
        let (total, free) = statvfs(directory).map_or((u64::MAX, u64::MAX), |disk| {
            let bytes = |blocks: u64| blocks.saturating_mul(disk.fragment_size());
            (bytes(disk.blocks()), bytes(disk.blocks_available()))
        });
        Self { total, free }
    }

    /// With less free space than this, no request is accepted.
    pub fn low(self) -> u64 {
        (self.total / PART).clamp(*LITTLE.start(), *LITTLE.end())
    }

    /// Whether there is enough free space to attempt to open and prune the ledger.
    pub const fn is_writable(self) -> bool {
        self.free >= WRITABLE
    }

    /// Fails like a full disk if so many bytes of a large body exceed the budget.
    pub(crate) fn admit_body(self, bytes: usize) -> io::Result<()> {
        let fits = self.free >= self.low() / BODIES + bytes as u64;
        fits.then_some(())
            .ok_or_else(|| ErrorKind::StorageFull.into())
    }

    /// Whether the large response to a read may be stored.
    pub fn admits_read(self) -> bool {
        self.free >= self.low() / READS
    }

    /// Whether so many bytes may be copied to free a pack. That must work where bodies have filled the disk.
    pub(crate) fn admits_move(self, bytes: u64) -> bool {
        self.free >= self.low() / MOVES + bytes
    }

    /// With less free space than this, no streamed upload is accepted.
    pub(crate) fn reserve(self) -> u64 {
        self.low() + (self.total / PART).min(MAX_RESERVE)
    }

    /// How long this measurement stays good enough: until the reserve could be reached. On a network
    /// file system, each one waits for a server.
    pub fn measure_interval(self) -> Duration {
        let time = self.free.saturating_sub(self.reserve()) / BYTES_PER_MILLISECOND;
        Duration::from_millis(
            time.clamp(*MEASURE_MILLISECONDS.start(), *MEASURE_MILLISECONDS.end()),
        )
    }

    /// Whether a restart is worth the `spare` bytes inside the ledger. All replicas may restart at
    /// once, so for uploads it takes a refusal. That can come above the reserve, because an upload
    /// must leave as much free as it takes.
    fn needs_compaction(self, spare: u64, has_refused: bool) -> bool {
        let starves_files = self.free < self.low() / NONE && spare >= self.low();
        let starves_uploads = self.free < 2 * self.reserve() && spare >= self.reserve();
        starves_files || (has_refused && starves_uploads)
    }
}

/// Measures the disk under a directory.
#[derive(Debug)]
pub struct DiskMonitor {
    directory: PathBuf,
    seen: AtomicU8,
    measured: Mutex<Option<Instant>>,
    total: AtomicU64,
    free: AtomicU64,
    spare: AtomicU64,
    app_is_low: AtomicBool,
    admits_one: AtomicBool,
}

impl DiskMonitor {
    /// Has not looked yet.
    pub const fn new(directory: PathBuf) -> Self {
        let seen = AtomicU8::new(FreeSpace::Enough as u8);
        Self {
            directory,
            seen,
            measured: Mutex::new(None),
            total: AtomicU64::new(u64::MAX),
            free: AtomicU64::new(u64::MAX),
            spare: AtomicU64::new(0),
            app_is_low: AtomicBool::new(false),
            admits_one: AtomicBool::new(false),
        }
    }

    /// The directory whose file system is monitored.
    pub fn directory(&self) -> &Path {
        &self.directory
    }

    /// Records whether the app's volume is nearly full.
    pub fn note_app_volume(&self, is_low: bool) {
        self.app_is_low.store(is_low, Ordering::Relaxed);
    }

    /// Whether the app's volume was low on space at the last measurement.
    pub fn is_app_volume_low(&self) -> bool {
        self.app_is_low.load(Ordering::Relaxed)
    }

    /// Lets one request pass although space is low, because it frees more than it takes: by its agreed
    /// time, or by a restart point.
    pub fn admit_one(&self) {
        self.admits_one.store(true, Ordering::Relaxed);
    }

    /// Whether the gateway may accept a request.
    pub fn admits_request(&self, is_large: bool) -> bool {
        self.is_enough() || (!is_large && self.admits_one.swap(false, Ordering::Relaxed))
    }

    /// Whether the files beside the ledger are running out of space that lies unused inside it.
    /// `has_refused` says whether the quota of large bodies has just refused something.
    pub fn needs_compaction(&self, has_refused: bool) -> bool {
        let spare = self.spare.load(Ordering::Relaxed);
        self.space().needs_compaction(spare, has_refused)
    }

    /// Has the next start compact the ledger. It cannot measure the space inside.
    pub fn request_compaction(&self) {
        // A start on a disk that is too full for the mark compacts anyway.
        let _ = fs::write(self.directory.join(COMPACTION_MARK), "");
    }

    /// Measures at a start, and says whether to compact the ledger. A request counts only once, so
    /// that a compaction that fails or is killed is not repeated for it.
    pub fn compacts_at_start(&self, is_bounded: bool) -> bool {
        let is_requested = fs::remove_file(self.directory.join(COMPACTION_MARK)).is_ok();
        let is_low = self.measure(0) != FreeSpace::Enough;
        let space = self.space();
        is_requested || is_low || (is_bounded && space.free < space.reserve())
    }

    /// Measures; `spare` bytes of the ledger's file are free to be written again. A disk that does not
    /// answer is assumed to have space: a write will fail.
    pub fn measure(&self, spare: u64) -> FreeSpace {
        let Space { total, free } = Space::of(&self.directory);
        self.total.store(total, Ordering::Relaxed);
        self.free.store(free, Ordering::Relaxed);
        self.spare.store(spare, Ordering::Relaxed);
        *lock(&self.measured) = Some(Instant::now());
        let level = classify(total, free.saturating_add(spare));
        self.seen.store(level as u8, Ordering::Relaxed);
        level
    }

    /// Whether a large response to a read may be stored.
    pub fn admits_read(&self) -> bool {
        self.has_part(READS)
    }

    /// Whether the app may get a call.
    pub fn fits_call(&self) -> bool {
        self.has_part(CALLS)
    }

    /// For how long small responses may follow one measurement of the free space.
    pub fn call_interval(&self) -> Duration {
        Duration::from_millis(if self.nears_low() { 5 } else { 100 })
    }

    /// Waits until the app may get a call.
    pub async fn until_call_fits(&self) {
        if !self.has_part(CALLS) {
            tracing::warn!("the disk is full: the app gets no calls until space is freed");
            while !self.has_part(CALLS) {
                tokio::time::sleep(RETRY_INTERVAL).await;
            }
        }
    }

    fn has_part(&self, part: u64) -> bool {
        let space = Space::of(&self.directory);
        let reusable = self.spare.load(Ordering::Relaxed);
        space.is_writable() && space.free.saturating_add(reusable) >= space.low() / part
    }

    /// Whether the last measurement was less than twice what is low.
    pub fn nears_low(&self) -> bool {
        let (space, reusable) = (self.space(), self.spare.load(Ordering::Relaxed));
        space.free.saturating_add(reusable) < 2 * space.low()
    }

    /// The last measurement.
    pub fn space(&self) -> Space {
        Space {
            total: self.total.load(Ordering::Relaxed),
            free: self.free.load(Ordering::Relaxed),
        }
    }

    /// For reports: the driver's last measurement, or a new one if the driver is late.
    pub fn recent_space(&self) -> Space {
        let (measured, space) = (*lock(&self.measured), self.space());
        match measured {
            Some(at) if at.elapsed() < 2 * space.measure_interval() => space,
            _ => Space::of(&self.directory),
        }
    }

    /// Whether there was enough when it was last looked at.
    pub fn is_enough(&self) -> bool {
        self.seen.load(Ordering::Relaxed) == FreeSpace::Enough as u8
    }
}

/// Whether a write failed for lack of space.
pub fn is_full(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        ErrorKind::StorageFull | ErrorKind::QuotaExceeded
    )
}

/// Repeats a write until the disk has space for it. It must not sync: a repeated sync can succeed
/// although its data is lost.
pub async fn when_it_fits(mut write: impl FnMut() -> io::Result<()>) -> io::Result<()> {
    let mut is_logged = false;
    loop {
        match write() {
            Err(error) if is_full(&error) => {
                if !std::mem::replace(&mut is_logged, true) {
                    tracing::warn!("the disk is full: a response waits until space is freed");
                }
                tokio::time::sleep(RETRY_INTERVAL).await;
            }
            written => return written,
        }
    }
}

fn classify(total: u64, free: u64) -> FreeSpace {
    let little = Space { total, free }.low();
    if free >= little {
        FreeSpace::Enough
    } else if free >= little / NONE {
        FreeSpace::Little
    } else {
        FreeSpace::None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pack_can_be_emptied_where_bodies_have_filled_the_disk() {
        let quarter_of_a_pack =
            u64::from(byzantine_base::config::limits::PACK_BYTES) / 4 + (64 << 10);
        for total in [64 << 20, 1 << 30, 1 << 40] {
            let free = Space { total, free: 0 }.low() / BODIES;
            let full = Space { total, free };
            assert!(full.admit_body(1).is_err() && full.admits_move(quarter_of_a_pack));
            assert!(!full.admits_move(free));
        }
    }

    #[test]
    fn a_small_disk_keeps_a_larger_part_free() {
        const MB: u64 = 1_000_000;
        assert_eq!(classify(256 * MB, 40 * MB), FreeSpace::Enough);
        assert_eq!(classify(256 * MB, 39 * MB), FreeSpace::Little);
        assert_eq!(classify(256 * MB, 9 * MB), FreeSpace::None);
        assert_eq!(classify(1_000 * MB, 124 * MB), FreeSpace::Little);
        assert_eq!(classify(1_000_000 * MB, 256 * MB), FreeSpace::Enough);
        assert_eq!(classify(1_000_000 * MB, 255 * MB), FreeSpace::Little);
    }

    #[test]
    fn a_compaction_for_uploads_takes_a_refusal_and_a_gain_of_the_reserve() {
        const MB: u64 = 1_000_000;
        // Low at 100 MB, with a reserve of 200 MB.
        let needs = |free: u64, spare: u64| {
            let (total, free) = (800 * MB, free * MB);
            let space = Space { total, free };
            [false, true].map(|has_refused| space.needs_compaction(spare * MB, has_refused))
        };
        assert_eq!(needs(24, 100), [true, true]);
        assert_eq!(needs(24, 99), [false, false]);
        assert_eq!(needs(25, 200), [false, true]);
        assert_eq!(needs(25, 199), [false, false]);
        assert_eq!(needs(399, 200), [false, true]);
        assert_eq!(needs(400, 400), [false, false]);
    }

    #[test]
    fn a_disk_is_measured_more_often_as_it_fills() {
        const MB: u64 = 1_000_000;
        // The reserve is 1,256 MB.
        let interval = |free: u64| {
            let (total, free) = (8_000 * MB, free * MB);
            Space { total, free }.measure_interval().as_millis()
        };
        assert_eq!([8_000, 1_756, 1_256, 0].map(interval), [1000, 500, 50, 50]);
    }

    #[test]
    fn reports_measure_only_without_a_recent_measurement() {
        let directory = tempfile::tempdir().unwrap();
        let disk = DiskMonitor::new(directory.path().to_owned());
        assert_ne!(disk.recent_space().total, u64::MAX);
        disk.measure(0);
        directory.close().unwrap();
        // A time in the future has no age, however slow this test is.
        *lock(&disk.measured) = Some(Instant::now() + Duration::from_hours(1));
        assert_eq!(disk.recent_space(), disk.space());
        *lock(&disk.measured) = Instant::now().checked_sub(Duration::from_secs(2));
        assert_eq!(disk.recent_space().total, u64::MAX);
    }

    #[test]
    fn it_looks_at_a_real_disk_and_counts_what_the_ledger_can_use_again() {
        let watch = DiskMonitor::new(std::env::temp_dir());
        assert_eq!(watch.measure(*LITTLE.end()), FreeSpace::Enough);
        assert!(watch.is_enough());
        let nowhere = DiskMonitor::new("/no/such/directory".into());
        assert_eq!(nowhere.measure(0), FreeSpace::Enough);
    }
}
