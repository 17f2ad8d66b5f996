//! Tells `byz run` which request the app's next output belongs to.
//!
//! Before each call, a mark goes into the two pipes that are the app's standard output and error, so
//! the kernel keeps marks and output in order. A mark is a NUL byte, a token that the app does not know,
//! a text and a line feed. At each start of the app, `byz run` writes a file with the token in its first
//! line, and then `INODE PATH` for each pipe.

use std::fmt::{self, Display};
use std::fs::{self, File, Metadata};
use std::io::{self, ErrorKind, Write as _};
use std::os::unix::fs::{FileTypeExt as _, MetadataExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};
use std::sync::Mutex;
use std::time::Duration;

use byzantine_base::runtime::tasks::lock;
use byzantine_consensus::{ExecutionItem, Place, Sequence};
use nix::fcntl::OFlag;

use crate::determinism::Occasion;

/// Names that file. A reader's has the same name, beside its control socket.
pub const OUTPUT_PIPES_VARIABLE: &str = "BYZANTINE_OUTPUT_PIPES";

/// The text of the mark for what belongs to no request.
pub const NO_REQUEST_MARK: &str = "no request";

/// Ends the text of a replay's marks.
pub const REPLAY_MARK: &str = " (replay)";

/// How often a full pipe is tried, with a pause of a millisecond.
const FULL_PIPE_ATTEMPTS: u32 = 250;

/// What the app is given next.
#[derive(Clone, Copy)]
pub(crate) enum Work<'a> {
    Call(Place, Occasion),
    Concurrent(&'a [ExecutionItem], Occasion),
    UnorderedRead(Sequence),
    /// Such as a health check, a snapshot or a stop.
    Other,
}

/// Marks the output of one app or reader. The default does nothing.
#[derive(Default)]
pub(super) struct OutputMarks {
    file: Option<PathBuf>,
    pipes: Mutex<Option<Pipes>>,
}

/// The output of one process.
struct Pipes {
    token: String,
    ends: Vec<File>,
    /// Whether the last mark was lost. Requests must not wait for a `byz run` that is suspended.
    is_stalled: bool,
}

impl OutputMarks {
    pub(super) fn of_app() -> Self {
        Self {
            file: std::env::var_os(OUTPUT_PIPES_VARIABLE).map(PathBuf::from),
            pipes: Mutex::default(),
        }
    }

    pub(super) fn of_reader(&self, control: &Path) -> Self {
        let name = self.file.as_deref().and_then(Path::file_name);
        Self {
            file: name.map(|it| control.with_file_name(it)),
            pipes: Mutex::default(),
        }
    }

    pub(super) const fn are_wanted(&self) -> bool {
        self.file.is_some()
    }

    /// No failure affects the call.
    pub(super) fn mark(&self, work: Work<'_>) {
        let Some(file) = &self.file else { return };
        let mut pipes = lock(&self.pipes);
        // The pipes of a process that has ended are broken.
        if pipes.as_mut().is_none_or(|it| it.write(work).is_err()) {
            let opened = Pipes::open(file).and_then(|mut it| it.write(work).map(|()| it));
            let failed =
                |error: &io::Error| tracing::debug!(%error, "cannot mark the app's output");
            *pipes = opened.inspect_err(failed).ok();
        }
    }
}

impl Pipes {
    fn open(file: &Path) -> io::Result<Self> {
        let text = fs::read_to_string(file)?;
        let lines: Vec<&str> = text.lines().collect();
        let [token, output, error] = lines[..] else {
            return Err(ErrorKind::InvalidData.into());
        };
        Ok(Self {
            token: token.to_owned(),
            ends: vec![open_pipe(output)?, open_pipe(error)?],
            is_stalled: false,
        })
    }

    /// A mark is shorter than `PIPE_BUF`, so it is written whole or not at all.
    fn write(&mut self, work: Work<'_>) -> io::Result<()> {
        let mark = format!("\0{}{work}\n", self.token);
        let was_stalled = std::mem::take(&mut self.is_stalled);
        let mut attempts = if was_stalled { 0 } else { FULL_PIPE_ATTEMPTS };
        for end in &mut self.ends {
            while let Err(error) = end.write_all(mark.as_bytes()) {
                if error.kind() != ErrorKind::WouldBlock {
                    return Err(error);
                }
                if attempts == 0 {
                    self.is_stalled = true;
                    break;
                }
                attempts -= 1;
                std::thread::sleep(Duration::from_millis(1));
            }
        }
        Ok(())
    }
}

/// The path is in `/proc`, and leads to another file once its descriptor is used again.
fn open_pipe(line: &str) -> io::Result<File> {
    let (inode, path) = line.split_once(' ').ok_or(ErrorKind::InvalidData)?;
    let check = |it: Metadata| {
        let is_named = it.file_type().is_fifo() && inode.parse() == Ok(it.ino());
        is_named.then_some(()).ok_or(ErrorKind::NotFound)
    };
    check(fs::metadata(path)?)?;
    let flags = OFlag::O_NONBLOCK.bits();
    let pipe = File::options().write(true).custom_flags(flags).open(path)?;
    check(pipe.metadata()?)?;
    Ok(pipe)
}

/// Requests have the names that `byz call` prints.
impl Display for Work<'_> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut name = |gap: &str, place: Place| {
            let (sequence, index) = (place.sequence.0, place.index);
            write!(formatter, "{gap}request {sequence}.{index}")
        };
        let occasion = match *self {
            Self::Call(place, occasion) => name("", place).map(|()| occasion)?,
            Self::Concurrent(items, occasion) => {
                for (position, item) in items.iter().enumerate() {
                    name(if position == 0 { "" } else { ", " }, item.place)?;
                }
                occasion
            }
            Self::UnorderedRead(after) => {
                return write!(formatter, "an unordered read after sequence {}", after.0);
            }
            Self::Other => return formatter.write_str(NO_REQUEST_MARK),
        };
        match occasion {
            Occasion::New => Ok(()),
            Occasion::Replay => formatter.write_str(REPLAY_MARK),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::io::Read as _;
    use std::os::fd::AsRawFd as _;

    use super::*;

    #[test]
    fn marks_reach_only_the_named_pipes_and_a_full_one_is_given_up() {
        let directory = tempfile::tempdir().unwrap();
        let (file, other) = (directory.path().join("pipes"), directory.path().join("x"));
        let marks = OutputMarks {
            file: Some(file.clone()),
            pipes: Mutex::default(),
        };
        let name = |path: &Path, offset: u64| {
            let inode = fs::metadata(path).unwrap().ino() + offset;
            let line = format!("{inode} {}\n", path.display());
            fs::write(&file, format!("token\n{line}{line}")).unwrap();
        };
        fs::write(&other, "").unwrap();
        name(&other, 0);
        marks.mark(Work::Other);
        assert_eq!(fs::read(&other).unwrap(), b"");

        let (mut reader, _writer) = io::pipe().unwrap();
        let pipe = PathBuf::from(format!("/proc/self/fd/{}", reader.as_raw_fd()));
        name(&pipe, 1);
        marks.mark(Work::UnorderedRead(Sequence(1)));
        name(&pipe, 0);
        while !lock(&marks.pipes).as_ref().is_some_and(|it| it.is_stalled) {
            marks.mark(Work::Other);
        }
        let mut first = [0; 17];
        reader.read_exact(&mut first).unwrap();
        assert_eq!(&first, b"\0tokenno request\n");
    }
}
