//! Keeps a command that `kubectl exec` has started alive until `byz` has received its result.
//!
//! When a command exits, Kubernetes may drop its exit status and any output that is in transit. The
//! command therefore writes its result to its output, and then waits for `byz` to confirm the
//! receipt by closing the command's input.
//!
//! [`run`] wraps another subcommand in this way. Both input and output are frames: a length in four
//! big-endian bytes, followed by that many bytes. An empty frame ends the stream. After that, the
//! output has one byte, which is 0 on success, and a frame with the subcommand's standard error.

use std::ffi::OsString;
use std::io::{self, Read, Write};
use std::process::{Command, Stdio};
use std::sync::mpsc;
use std::thread;
use std::time::Duration;

/// How long a command waits for `byz` to confirm the receipt of its output.
const RECEIPT_LIMIT: Duration = Duration::from_mins(10);

/// The longest frame of the output.
const FRAME_BYTES: usize = 1 << 16;

/// Signals the end of standard input, by which `byz` confirms that it has received the output.
pub(super) struct Receipt(mpsc::Receiver<()>);

impl Receipt {
    /// Gives standard input to `read` on another thread, and discards the rest.
    pub(super) fn after(read: impl FnOnce(&mut dyn Read) + Send + 'static) -> io::Result<Self> {
        let (open, ended) = mpsc::channel();
        thread::Builder::new().spawn(move || {
            let mut input = io::stdin().lock();
            read(&mut input);
            // An error ends the input too.
            let _ = io::copy(&mut input, &mut io::sink());
            drop(open);
        })?;
        Ok(Self(ended))
    }

    pub(super) fn wait(self) {
        // A timeout means that `byz` has disconnected.
        let _ = self.0.recv_timeout(RECEIPT_LIMIT);
    }
}

/// Runs this program with `arguments`, and writes its output and result as frames.
pub(super) fn run(arguments: &[OsString]) -> io::Result<()> {
    let mut command = Command::new("/proc/self/exe");
    command.args(arguments).stdin(Stdio::piped());
    command.stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.spawn()?;
    let sink = child.stdin.take().expect("it is piped");
    let source = child.stdout.take().expect("it is piped");
    // An error is ignored here, because the subcommand itself reports incomplete input, or why it
    // has stopped reading.
    let receipt = Receipt::after(move |input| drop(unframe(input, sink)))?;
    let ending = thread::Builder::new().spawn(move || child.wait_with_output())?;
    let mut output = io::stdout().lock();
    frame(source, &mut output)?;
    let mut ended = ending.join().expect("waiting does not panic")?;
    if ended.stderr.is_empty() && !ended.status.success() {
        ended.stderr = format!("it has ended with {}", ended.status).into_bytes();
    }
    ended.stderr.truncate(FRAME_BYTES);
    output.write_all(&[u8::from(!ended.status.success())])?;
    write_frame(&ended.stderr, &mut output)?;
    receipt.wait();
    Ok(())
}

fn frame(mut source: impl Read, output: &mut impl Write) -> io::Result<()> {
    let mut buffer = vec![0; FRAME_BYTES];
    loop {
        let count = source.read(&mut buffer)?;
        write_frame(&buffer[..count], output)?;
        if count == 0 {
            return Ok(());
        }
    }
}

fn write_frame(bytes: &[u8], output: &mut impl Write) -> io::Result<()> {
    let length = u32::try_from(bytes.len()).map_err(io::Error::other)?;
    output.write_all(&[&length.to_be_bytes(), bytes].concat())?;
    output.flush()
}

fn unframe(mut input: impl Read, mut sink: impl Write) -> io::Result<()> {
    loop {
        let mut length = [0; 4];
        input.read_exact(&mut length)?;
        let mut bytes = (&mut input).take(u32::from_be_bytes(length).into());
        if io::copy(&mut bytes, &mut sink)? == 0 {
            return Ok(());
        }
    }
}
