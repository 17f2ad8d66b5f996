//! Sends a replica a request, and reads its response.

use std::fmt::Display;
use std::time::{Duration, Instant};

use byzantine_cli_base::output;
use byzantine_proof::ContentHasher;
use byzantine_status::{BackupMessage, BackupReport};
use serde::Serialize;
use tokio::io::{
    AsyncBufReadExt as _, AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _, BufReader,
};
use tokio::time::timeout;

use crate::error::CliError;

/// How long a replica may send nothing.
const SILENCE_LIMIT: Duration = Duration::from_mins(2);

/// The longest line, and the most bytes after one.
const MAX_MESSAGE_BYTES: u64 = 1 << 20;

/// Between two lines about the progress, where no terminal shows it.
const LOG_INTERVAL: Duration = Duration::from_secs(10);

/// Takes the bytes of a response.
pub(crate) type Sink<'a> = &'a mut dyn FnMut(&[u8]) -> Result<(), Failure>;

/// Why there is no complete response.
pub(crate) enum Failure {
    /// Another replica may succeed. The text has the next step.
    Replica(String),
    Local(CliError),
}

impl Failure {
    pub(super) fn of(why: impl Display, next: &str) -> Self {
        Self::Replica(format!("{why}\n  next: {next}"))
    }
}

impl From<CliError> for Failure {
    fn from(error: CliError) -> Self {
        Self::Local(error)
    }
}

/// Returns the replica's report and the length; `None` if the response ends early.
///
/// `output` stays open until then. In a pod, that keeps the command alive while its last bytes are in
/// transit.
pub(super) async fn exchange(
    (input, mut output): (impl AsyncRead + Unpin, impl AsyncWrite + Unpin),
    request: &impl Serialize,
    sink: Sink<'_>,
) -> Result<Option<(BackupReport, u64)>, Failure> {
    let line = serde_json::to_string(request).expect("texts always serialise") + "\n";
    // If the other side does not read it, its response says why.
    let _ = timeout(SILENCE_LIMIT, output.write_all(line.as_bytes())).await;
    let (mut input, mut hasher) = (BufReader::new(input), ContentHasher::default());
    let mut progress = Progress(Instant::now());
    loop {
        let next = timeout(SILENCE_LIMIT, next(&mut input)).await;
        match next.map_err(|_| Failure::of("it does not respond", "see `byz status`"))?? {
            Some((BackupMessage::Data(_), bytes)) => {
                hasher.update(&bytes);
                sink(&bytes)?;
            }
            Some((BackupMessage::Progress(copied, end), _)) => progress.show(copied, end),
            Some((BackupMessage::Failed(error), _)) => return Err(Failure::Replica(error)),
            Some((BackupMessage::Done(report), _)) => {
                let content = hasher.finish();
                if content.digest.to_string() != report.sha256 {
                    return Err(Failure::of(
                        "the backup was altered on its way",
                        "try again",
                    ));
                }
                return Ok(Some((report, content.length)));
            }
            None => return Ok(None),
        }
    }
}

/// The next message, with the bytes that follow it.
async fn next(
    input: &mut BufReader<impl AsyncRead + Unpin>,
) -> Result<Option<(BackupMessage, Vec<u8>)>, Failure> {
    let (mut bytes, mut line) = (Vec::new(), (&mut *input).take(MAX_MESSAGE_BYTES));
    if line.read_until(b'\n', &mut bytes).await.is_err() || !bytes.ends_with(b"\n") {
        return Ok(None);
    }
    let message = output::foreign::document(&bytes).map_err(|_| malformed())?;
    let length = match message {
        BackupMessage::Data(length) if length > MAX_MESSAGE_BYTES => return Err(malformed()),
        BackupMessage::Data(length) => length,
        _ => 0,
    };
    bytes.clear();
    let read = input.take(length).read_to_end(&mut bytes).await;
    let is_whole = read.is_ok_and(|it| it as u64 == length);
    Ok(is_whole.then_some((message, bytes)))
}

fn malformed() -> Failure {
    Failure::of(
        "its response is malformed",
        "use the byz of the sidecar's release",
    )
}

/// When the last line was printed.
struct Progress(Instant);

impl Progress {
    fn show(&mut self, copied: u64, end: u64) {
        let text = format!("copied sequence {copied} of {end}");
        if output::is_watched() {
            output::status_line(&text);
        } else if self.0.elapsed() >= LOG_INTERVAL {
            self.0 = Instant::now();
            output::note(text);
        }
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        if output::is_watched() {
            output::status_line("");
        }
    }
}
