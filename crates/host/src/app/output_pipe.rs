//! Reads a process's output as lines, each with the mark that its sidecar has written before it.
//!
//! `crates/executor/src/app/output_marks.rs` describes the marks.

use std::fmt::Write as _;
use std::io::{self, ErrorKind, PipeReader, PipeWriter, Read as _};
use std::os::fd::{AsFd as _, AsRawFd as _};
use std::path::Path;
use std::time::{Duration, SystemTime};

use byzantine_executor::NO_REQUEST_MARK;
use nix::fcntl::{FcntlArg, OFlag, fcntl};
use tokio::net::unix::pipe::Receiver;
use tokio::sync::watch;

/// Beside an app's log: tells its sidecar where to write the marks.
pub const PIPES_FILE: &str = "app.pipes";

/// A longer line is cut into several, in bytes.
const LONGEST_LINE: usize = 8 * 1024;

/// A mark is written at once, so it is at most `PIPE_BUF` long.
const LONGEST_MARK: usize = 4096;

/// The pause after a short read of a pipe with marks. Otherwise every request would wake this process.
const PAUSE: Duration = Duration::from_millis(2);

/// The pause after a read of marks alone. An app that fills the pipe meanwhile waits for the rest of it.
const SILENT_PAUSE: Duration = Duration::from_millis(20);

/// A read of this size is not short. A pipe holds eight of them.
const READ_BYTES: usize = 8 * 1024;

/// The reading end of a standard output or error.
pub(super) struct OutputPipe {
    reader: PipeReader,
    splitter: Splitter,
}

/// Separates lines and marks.
#[derive(Default)]
struct Splitter {
    /// What each mark begins with. It is empty if there are no marks.
    prefix: Vec<u8>,
    /// What may be the beginning of a mark.
    undecided: Vec<u8>,
    mark: String,
    line: Vec<u8>,
    /// The mark in force when `line` began.
    line_mark: String,
}

impl OutputPipe {
    pub(super) fn new() -> io::Result<(Self, PipeWriter)> {
        let (reader, writer) = io::pipe()?;
        fcntl(&reader, FcntlArg::F_SETFL(OFlag::O_NONBLOCK))?;
        let splitter = Splitter::default();
        Ok((Self { reader, splitter }, writer))
    }

    /// Asks the sidecar that reads `file` for marks.
    pub(super) fn request_marks(pipes: &mut [Self; 2], file: &Path) -> io::Result<()> {
        let mut token = [0; 12];
        getrandom::fill(&mut token).expect("every supported system has random bytes");
        let (token, mut places) = (hex::encode(token), String::new());
        for pipe in &*pipes {
            let inode = nix::sys::stat::fstat(&pipe.reader)?.st_ino;
            let (process, descriptor) = (std::process::id(), pipe.reader.as_raw_fd());
            // Writing to a String cannot fail.
            let _ = writeln!(places, "{inode} /proc/{process}/fd/{descriptor}");
        }
        std::fs::write(file, format!("{token}\n{places}"))?;
        for pipe in pipes {
            pipe.splitter = Splitter::with_marks(&token);
        }
        Ok(())
    }

    /// Passes on each line with its mark, which is empty without marks. A sidecar keeps its end of the
    /// pipe open, so a pipe with marks also ends when it is empty and the process `has_ended`.
    pub(super) async fn collect(
        mut self,
        mut has_ended: watch::Receiver<bool>,
        mut sink: impl FnMut(&str, &[u8]),
    ) {
        let (mut buffer, has_marks) = (vec![0; READ_BYTES], !self.splitter.prefix.is_empty());
        let mut is_last = false;
        loop {
            match self.reader.read(&mut buffer) {
                Ok(0) => break,
                Ok(count) => {
                    let mut pause = SILENT_PAUSE;
                    self.splitter.feed(&buffer[..count], &mut |mark, line| {
                        pause = PAUSE;
                        sink(mark, line);
                    });
                    if has_marks && count < READ_BYTES {
                        tokio::time::sleep(rest_of(pause)).await;
                    } else {
                        tokio::task::yield_now().await;
                    }
                }
                Err(error) if error.kind() == ErrorKind::WouldBlock && !is_last => tokio::select! {
                    () = readable(&self.reader) => {}
                    _ = has_ended.wait_for(|it| *it), if has_marks => is_last = true,
                },
                Err(_) => break,
            }
        }
        self.splitter.finish(&mut sink);
    }
}

/// The time until the clock's next multiple of `pause`, so that one wake serves the pipes of all apps.
fn rest_of(pause: Duration) -> Duration {
    let now = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
    Duration::from_nanos_u128(pause.as_nanos() - now.as_nanos() % pause.as_nanos())
}

/// The pipe is registered only for this wait, so that a write during a pause wakes no thread.
async fn readable(pipe: &PipeReader) {
    let copy = pipe.as_fd().try_clone_to_owned();
    match copy.and_then(Receiver::from_owned_fd_unchecked) {
        Ok(registered) => drop(registered.readable().await),
        Err(_) => tokio::time::sleep(PAUSE).await,
    }
}

impl Splitter {
    fn with_marks(token: &str) -> Self {
        Self {
            prefix: format!("\0{token}").into_bytes(),
            mark: NO_REQUEST_MARK.to_owned(),
            ..Self::default()
        }
    }

    fn feed(&mut self, bytes: &[u8], sink: &mut impl FnMut(&str, &[u8])) {
        let mut all = std::mem::take(&mut self.undecided);
        all.extend_from_slice(bytes);
        let mut rest = &all[..];
        while let Some(start) = self.find_mark(rest) {
            self.append(&rest[..start], sink);
            rest = &rest[start..];
            let window = &rest[..rest.len().min(LONGEST_MARK)];
            if let Some(end) = memchr::memchr(b'\n', window) {
                self.mark = String::from_utf8_lossy(&rest[self.prefix.len()..end]).into_owned();
                rest = &rest[end + 1..];
            } else if window.len() < LONGEST_MARK {
                self.undecided = rest.to_vec();
                return;
            } else {
                rest = &rest[self.prefix.len()..];
            }
        }
        self.append(rest, sink);
    }

    /// Where the first mark begins, of which the rest may be still to come.
    fn find_mark(&self, bytes: &[u8]) -> Option<usize> {
        let mut starts = memchr::memchr_iter(*self.prefix.first()?, bytes);
        starts.find(|start| {
            bytes[*start..]
                .iter()
                .zip(&self.prefix)
                .all(|(a, b)| a == b)
        })
    }

    fn append(&mut self, mut bytes: &[u8], sink: &mut impl FnMut(&str, &[u8])) {
        while !bytes.is_empty() {
            if self.line.is_empty() {
                self.line_mark.clone_from(&self.mark);
            }
            let end = memchr::memchr(b'\n', bytes).map_or(bytes.len(), |it| it + 1);
            let (taken, rest) = bytes.split_at(end.min(LONGEST_LINE - self.line.len()));
            self.line.extend_from_slice(taken);
            bytes = rest;
            if self.line.ends_with(b"\n") || self.line.len() == LONGEST_LINE {
                sink(&self.line_mark, &self.line);
                self.line.clear();
            }
        }
    }

    fn finish(mut self, sink: &mut impl FnMut(&str, &[u8])) {
        let rest = std::mem::take(&mut self.undecided);
        self.append(&rest, sink);
        if !self.line.is_empty() {
            sink(&self.line_mark, &self.line);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_line_has_the_mark_before_its_first_byte_however_the_reads_fall() {
        for seed in 0..300 {
            let mut random = fastrand::Rng::with_seed(seed);
            let (mut stream, mut mark) = (Vec::new(), NO_REQUEST_MARK.to_owned());
            let mut expected: Vec<(String, Vec<u8>)> = Vec::new();
            for number in 0..60 {
                if random.u8(..3) == 0 {
                    mark = format!("request {number}.0");
                    stream.extend(format!("\0token{mark}\n").bytes());
                    continue;
                }
                let long = "x".repeat(3000);
                let pieces = ["a", "\n", "\0", "\0tok", "\0guessrequest 1.0\n", &long];
                for byte in pieces[random.usize(..pieces.len())].bytes() {
                    let is_open = |it: &[u8]| !it.ends_with(b"\n") && it.len() < LONGEST_LINE;
                    match expected.last_mut().filter(|it| is_open(&it.1)) {
                        Some((_, line)) => line.push(byte),
                        None => expected.push((mark.clone(), vec![byte])),
                    }
                    stream.push(byte);
                }
            }
            let (mut splitter, mut found) = (Splitter::with_marks("token"), Vec::new());
            let mut sink = |mark: &str, line: &[u8]| found.push((mark.to_owned(), line.to_vec()));
            for read in stream.chunks(random.usize(1..200)) {
                splitter.feed(read, &mut sink);
            }
            splitter.finish(&mut sink);
            assert!(found == expected, "seed {seed}");
        }
    }
}
