//! Has the app's supervisor run an administrator's command in place of the app, and collects its output.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use byzantine_config::{Command, CommandResult};
use nix::sys::stat::Mode;
use tokio::net::unix::pipe;

use super::supervisor::Stopped;

/// The files beside a control socket through which its supervisor gets a command.
pub struct CommandFiles {
    /// Each word, followed by a zero byte.
    pub words: PathBuf,
    /// Its standard input.
    pub input: PathBuf,
    /// Named pipes for its standard output and error. They can be written on a read-only mount.
    pub outputs: [PathBuf; 2],
}

/// Removes the files when it is dropped, since they may hold personal data.
struct Laid<'a>(&'a CommandFiles);

/// The start of one output.
struct Output {
    pipe: pipe::Receiver,
    bytes: Vec<u8>,
    is_cut: bool,
}

impl CommandFiles {
    /// Those of the socket at this path.
    pub fn beside(socket: &Path) -> Self {
        let file = |name| socket.with_added_extension(name);
        Self {
            words: file("command"),
            input: file("input"),
            outputs: ["output", "errors"].map(file),
        }
    }

    pub(crate) fn remove(&self) {
        for file in [&self.words, &self.input].into_iter().chain(&self.outputs) {
            // One that stays keeps the next command from being laid out, which reports it.
            let _ = fs::remove_file(file);
        }
    }

    /// Runs a command for at most `limit`. Dropping this future kills it.
    pub(crate) async fn run(
        &self,
        stopped: Stopped,
        command: &Command,
        limit: Duration,
    ) -> io::Result<CommandResult> {
        self.remove();
        let _laid = Laid(self);
        let words = command.words().iter().flat_map(|it| it.bytes().chain([0]));
        create(&self.words, &words.collect::<Vec<u8>>())?;
        create(&self.input, command.input())?;
        let [output, errors] = &self.outputs;
        let (mut output, mut errors) = (Output::create(output)?, Output::create(errors)?);
        let mut result = CommandResult::default();
        result.code = tokio::select! {
            code = stopped.run_command() => code,
            () = tokio::time::sleep(limit) => None,
            error = output.collect() => return Err(error),
            error = errors.collect() => return Err(error),
        };
        output.drain();
        errors.drain();
        result.is_cut = output.is_cut || errors.is_cut;
        (result.output, result.errors) = (output.bytes, errors.bytes);
        Ok(result)
    }
}

impl Drop for Laid<'_> {
    fn drop(&mut self) {
        self.0.remove();
    }
}

impl Output {
    fn create(path: &Path) -> io::Result<Self> {
        nix::unistd::mkfifo(path, Mode::S_IRUSR | Mode::S_IWUSR)?;
        Ok(Self {
            // As a writer itself, it sees no end before the command has opened the pipe.
            pipe: pipe::OpenOptions::new()
                .read_write(true)
                .open_receiver(path)?,
            bytes: Vec::new(),
            is_cut: false,
        })
    }

    /// Reads until it fails or is dropped.
    async fn collect(&mut self) -> io::Error {
        use tokio::io::AsyncReadExt as _;
        let mut piece = vec![0; PIPE_BYTES];
        loop {
            match self.pipe.read(&mut piece).await {
                Ok(length) => self.keep(&piece[..length]),
                Err(error) => return error,
            }
        }
    }

    /// Takes what the pipe still holds.
    fn drain(&mut self) {
        let mut rest = vec![0; PIPE_BYTES];
        let length = nix::unistd::read(&self.pipe, &mut rest).unwrap_or(0);
        self.keep(&rest[..length]);
    }

    fn keep(&mut self, piece: &[u8]) {
        let room = CommandResult::MAX_OUTPUT_BYTES - self.bytes.len();
        self.is_cut |= piece.len() > room;
        self.bytes.extend(&piece[..piece.len().min(room)]);
    }
}

/// The most that a pipe can hold without privileges.
const PIPE_BYTES: usize = 1 << 20;

/// Follows no link that the app has left there.
fn create(path: &Path, bytes: &[u8]) -> io::Result<()> {
    io::Write::write_all(&mut fs::File::create_new(path)?, bytes)
}
