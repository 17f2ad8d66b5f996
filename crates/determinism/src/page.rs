//! The file by which an unmodified program learns time and randomness. `library/common/page.h` has its
//! layout, and says what the program writes there itself.

use std::fs::{File, OpenOptions, Permissions};
use std::io;
use std::os::unix::fs::{FileExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};
use std::time::Duration;

use byzantine_behavior::Feature;

use crate::library::replace;
use crate::timers::{AGENDA, AGENDA_BYTES, Agenda};
use crate::{Behavior, Drift, Key};

const VERSION: u64 = 1;

/// With `ClockWaits`, the least time for which the clock stands still from an app's start. A start
/// can take longer than a request may, and a time that the app stores then must not depend on that.
const START_STANDS: Duration = Duration::from_mins(10);

/// Where the parts are.
const SENT: u64 = 8;
const INITIAL: u64 = 16;
const REQUESTS: [u64; 2] = [INITIAL + MOMENT as u64, INITIAL + 2 * MOMENT as u64];
const RUNNING: u64 = REQUESTS[1] + MOMENT as u64;
const STARTING: u64 = RUNNING + 8;
const LENGTH: usize = 320;

/// A page of behavior V2 continues with the version and the state of `library/files/inodes.c`. That of
/// V1 keeps its length, the only one that a sidecar without versions accepts.
const BEHAVIOR: u64 = LENGTH as u64;
const LENGTH_V2: u64 = 3408;

/// A page of behavior V3 continues with a set of counters for each of the two requests, and the start.
const COUNTERS: usize = 512;
const LENGTH_V3: u64 = LENGTH_V2 + 3 * COUNTERS as u64;

/// A page of behavior V6 or later continues with these fields, and the state of `library/time/monotonic.c`
/// and `library/files/temporary.c`.
const ANSWERED: u64 = LENGTH_V3;
const DRIFT: u64 = ANSWERED + 8;
const LENGTH_V6: u64 = DRIFT + 24 + 512;

/// A page of behavior V9 continues with `library/common/agenda.h`.
const _: () = assert!(AGENDA == LENGTH_V6);

/// The features that made the page longer, each with the new length.
const EXTENSIONS: [(Feature, u64); 4] = [
    (Feature::AgreedFiles, LENGTH_V2),
    (Feature::RandomPerLength, LENGTH_V3),
    (Feature::DriftCauses, LENGTH_V6),
    (Feature::AgreedTimers, AGENDA + AGENDA_BYTES),
];

/// The app may run as another user than the sidecar. The directory limits who has access.
pub(crate) const SHARED_MODE: u32 = 0o666;

/// The length of a moment, and of what the sidecar says in it; the rest is 0.
const MOMENT: usize = 72;
const SAID: usize = 48;

/// What a program finds between its start and its first request.
#[derive(Debug)]
pub enum Start {
    /// Every start finds the same values, because a replay must begin as the first run began.
    Agreed {
        /// In milliseconds since 1970.
        time: u64,
        /// Of its random bytes.
        key: Key,
    },
    /// The real time and new randomness. A program that keeps its data would otherwise make the
    /// same identifiers again.
    Fresh,
}

/// Tells one program what each request finds.
#[derive(Debug)]
pub struct Page {
    file: File,
    sent: u64,
    stands: Duration,
    behavior: Behavior,
}

impl Page {
    /// Opens the page at `path`, or makes it. During a request the program's clock stands still for
    /// as long as `stands` says, and then runs on.
    ///
    /// # Errors
    /// What the system says.
    pub fn open(
        path: &Path,
        start: &Start,
        stands: Duration,
        behavior: Behavior,
    ) -> io::Result<Self> {
        // A program that runs has mapped the page that is there, and goes on with it.
        let file = match existing(path)? {
            Some(file) => file,
            None => create(path)?,
        };
        let extension = EXTENSIONS.iter().rfind(|(it, _)| behavior.has(*it));
        file.set_len(extension.map_or(LENGTH as u64, |(_, length)| *length))?;
        if extension.is_some() {
            file.write_all_at(&u64::from(behavior.number()).to_ne_bytes(), BEHAVIOR)?;
        }
        if !owner_record(path).try_exists()? {
            expect_start(path)?;
        }
        let sent = number(&file, SENT)?;
        let page = Self {
            file,
            sent,
            stands,
            behavior,
        };
        page.set_start(start)?;
        Ok(page)
    }

    /// Sets what the program finds at its next start.
    ///
    /// # Errors
    /// What the system says.
    pub fn set_start(&self, start: &Start) -> io::Result<()> {
        let stands = if self.behavior.has(Feature::ClockWaits) {
            self.stands.max(START_STANDS)
        } else {
            self.stands
        };
        let said = match start {
            Start::Agreed { time, key } => moment(*time, key, stands),
            Start::Fresh => [0; MOMENT],
        };
        self.file.write_all_at(&said[..SAID], INITIAL)
    }

    /// Puts a time and a key into force at once, without a request, as before a shutdown signal.
    ///
    /// # Errors
    /// What the system says.
    pub fn interrupt(&mut self, time: u64, key: &Key) -> io::Result<()> {
        // The place of the running request is in use if the program never read the last one sent.
        if number(&self.file, RUNNING)? % 2 != self.sent % 2 {
            self.sent += 1;
        }
        self.begin(time, key)?;
        self.file.write_all_at(&self.sent.to_ne_bytes(), RUNNING)?;
        self.file.write_all_at(&0_u64.to_ne_bytes(), STARTING)?;
        self.finish()
    }

    /// Says what the next request finds. It is sent after that, when the last has been answered.
    ///
    /// # Errors
    /// What the system says.
    pub fn begin(&mut self, time: u64, key: &Key) -> io::Result<()> {
        self.begin_at(Duration::from_millis(time), key)
    }

    /// Like `begin`, with the time since 1970. The clock shows whole microseconds of it, or whole
    /// milliseconds before `MicrosecondClock`.
    ///
    /// # Errors
    /// What the system says.
    pub fn begin_at(&mut self, time: Duration, key: &Key) -> io::Result<()> {
        // The program looks at the place of the last request until it reads the next.
        self.sent += 1;
        let place = REQUESTS[usize::from(self.sent % 2 == 1)];
        let millis = u64::try_from(time.as_millis()).unwrap_or(u64::MAX);
        let mut moment = moment(millis, key, self.stands);
        if self.behavior.has(Feature::MicrosecondClock) {
            moment[12..16].copy_from_slice(&(time.subsec_micros() % 1000).to_ne_bytes());
        }
        self.file.write_all_at(&moment, place)?;
        if self.behavior.has(Feature::RandomPerLength) {
            self.file.write_all_at(&[0; COUNTERS], self.counters())?;
        }
        self.file.write_all_at(&self.sent.to_ne_bytes(), SENT)
    }

    /// Records that the last request has its response. With agreed timing, the monotonic clock
    /// otherwise stands still for half of the time that a request may take.
    ///
    /// # Errors
    /// What the system says.
    pub fn finish(&self) -> io::Result<()> {
        if !self.behavior.has(Feature::AgreedMonotonic) {
            return Ok(());
        }
        self.file.write_all_at(&self.sent.to_ne_bytes(), ANSWERED)
    }

    /// Why the response to the last request may depend on the machine.
    ///
    /// # Errors
    /// What the system says.
    pub fn drift(&self) -> io::Result<Option<Drift>> {
        if !self.behavior.has(Feature::DriftCauses) {
            return Ok(None);
        }
        Ok(Drift::decode(number(&self.file, DRIFT)?, self.sent))
    }

    /// What the program reports of its timers.
    ///
    /// # Errors
    /// What the system says.
    pub fn agenda(&self) -> io::Result<Agenda> {
        if !self.behavior.has(Feature::AgreedTimers) {
            return Ok(Agenda::default());
        }
        Agenda::read(&self.file)
    }

    /// Whether the library saw the program read the last request. If not, the program has its own
    /// clock and randomness.
    ///
    /// # Errors
    /// What the system says.
    pub fn is_request_read(&self) -> io::Result<bool> {
        Ok(number(&self.file, RUNNING)? == self.sent)
    }

    /// How many blocks of random bytes the program has drawn since the last request began.
    ///
    /// # Errors
    /// What the system says.
    pub fn random_blocks(&self) -> io::Result<u64> {
        let place = REQUESTS[usize::from(self.sent % 2 == 1)];
        let side_stream = if self.behavior.has(Feature::SecondaryThreads) {
            number(&self.file, place + SAID as u64 + 8)?
        } else {
            0
        };
        let mut counters = [0; COUNTERS];
        if self.behavior.has(Feature::RandomPerLength) {
            self.file.read_exact_at(&mut counters, self.counters())?;
        }
        let by_length = counters
            .as_chunks()
            .0
            .iter()
            .copied()
            .map(u64::from_ne_bytes);
        let main_stream = number(&self.file, place + SAID as u64)?;
        Ok(by_length.fold(main_stream.wrapping_add(side_stream), u64::wrapping_add))
    }

    /// The number of the last request.
    pub(crate) const fn sent(&self) -> u64 {
        self.sent
    }

    /// Where the counters of the last request are.
    const fn counters(&self) -> u64 {
        LENGTH_V2 + self.sent % 2 * COUNTERS as u64
    }
}

fn moment(time: u64, key: &Key, stands: Duration) -> [u8; MOMENT] {
    let stands = u32::try_from(stands.as_millis()).unwrap_or(u32::MAX);
    let mut moment = [0; MOMENT];
    // 0 stands for the real time.
    moment[..8].copy_from_slice(&time.max(1).to_ne_bytes());
    moment[8..12].copy_from_slice(&stands.to_ne_bytes());
    moment[16..SAID].copy_from_slice(&*key.0);
    moment
}

/// Declares that the next process with the page at `page` starts the app, even if the previous app
/// is still shutting down. Otherwise it would count as a second process beside that one. The
/// warnings about the previous app are dropped, and so is the socket of its idle watcher.
///
/// # Errors
/// What the system says.
pub fn expect_start(page: &Path) -> io::Result<()> {
    match std::fs::remove_file(crate::idle_socket(page)) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
        _ => {}
    }
    let permissions = Permissions::from_mode(SHARED_MODE);
    replace(&warning_record(page), &[], permissions.clone())?;
    crate::workers::forget(page, permissions.clone())?;
    crate::threaded_start::prepare(page, permissions.clone())?;
    replace(&owner_record(page), &[], permissions)
}

/// The file with the launcher's latest warning about the app that uses `page`. It is empty or absent
/// if there is none. The app can write to it, and replace it.
pub fn warning_record(page: &Path) -> PathBuf {
    page.with_added_extension("warning")
}

/// Where `library/common/owner.c` records which process is the app.
fn owner_record(page: &Path) -> PathBuf {
    page.with_added_extension("owner")
}

/// The page that is there, if it is one of this version.
fn existing(path: &Path) -> io::Result<Option<File>> {
    let file = match OpenOptions::new().read(true).write(true).open(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        file => file?,
    };
    let length = file.metadata()?.len();
    let is_whole = length == LENGTH as u64 || EXTENSIONS.iter().any(|it| it.1 == length);
    let is_page = is_whole && number(&file, 0)? == VERSION;
    Ok(is_page.then_some(file))
}

fn create(path: &Path) -> io::Result<File> {
    let mut empty = [0; LENGTH];
    empty[..8].copy_from_slice(&VERSION.to_ne_bytes());
    replace(path, &empty, Permissions::from_mode(SHARED_MODE))?;
    OpenOptions::new().read(true).write(true).open(path)
}

fn number(file: &File, at: u64) -> io::Result<u64> {
    let mut bytes = [0; 8];
    file.read_exact_at(&mut bytes, at)?;
    Ok(u64::from_ne_bytes(bytes))
}
