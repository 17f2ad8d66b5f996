//! Agreed timers. `library/common/agenda.h` has the app's side.

use std::fs::File;
use std::io;
use std::os::unix::fs::{FileExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};

use nix::fcntl::OFlag;

/// What a timer has done wrong, and what to do about it. Both are clauses in lower case.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Trouble {
    /// What has happened.
    pub problem: &'static str,
    /// The next step.
    pub advice: &'static str,
}

/// In the order of `enum trouble`, after its first value.
const TROUBLES: [Trouble; 2] = [
    Trouble {
        problem: "a timer of the app has started work that did not end within `app.timeout`. That \
            work now runs beside requests, so replicas can differ",
        advice: "let each run of a timer end sooner, or raise the timeout",
    },
    Trouble {
        problem: "the app has ended while one of its timers ran, and would in every replay",
        advice: "find the cause in the app's log, and correct the app",
    },
];

impl std::fmt::Display for Trouble {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "{}: {}", self.problem, self.advice)
    }
}

/// Where `struct agenda` is in the page, and its size.
pub(crate) const AGENDA: u64 = 5488;
pub(crate) const AGENDA_BYTES: u64 = 526_424;

/// The Unix socket of the process that fires the timers of the app that uses `page`.
pub fn socket(page: &Path) -> PathBuf {
    page.with_added_extension("timers")
}

/// What an app reports of its timers. It can write anything there.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Agenda([u8; 16]);

impl Agenda {
    /// That of the page at `path`. One that cannot be read reports nothing.
    pub fn at(path: &Path) -> Self {
        // The app could put a link there, or a pipe that nobody writes to.
        let flags = (OFlag::O_NOFOLLOW | OFlag::O_NONBLOCK).bits();
        let file = File::options().read(true).custom_flags(flags).open(path);
        let read = file.and_then(|file| Self::read(&file));
        read.unwrap_or_default()
    }

    pub(crate) fn read(page: &File) -> io::Result<Self> {
        let mut bytes = [0; 16];
        page.read_exact_at(&mut bytes, AGENDA)?;
        Ok(Self(bytes))
    }

    /// Whether the app has agreed timers.
    pub fn is_agreed(self) -> bool {
        self.0[..4] != [0; 4]
    }

    /// The latest since the app's start.
    pub fn trouble(self) -> Option<Trouble> {
        TROUBLES
            .get(usize::from(self.0[4]).checked_sub(1)?)
            .copied()
    }

    /// Whether a timer that is not agreed has fired between calls.
    pub const fn has_real_timers(self) -> bool {
        self.0[5] != 0
    }

    /// Whether the last step has ended while a thread was still running.
    pub const fn is_crowded(self) -> bool {
        self.0[6] != 0
    }

    /// The agreed time in milliseconds up to which timers have fired. It is 0 until the first step.
    pub fn stepped(self) -> u64 {
        u64::from_ne_bytes(self.0.as_chunks().0[1])
    }
}
