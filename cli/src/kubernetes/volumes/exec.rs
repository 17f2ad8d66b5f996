//! Runs a subcommand of the sidecar's program in a copy pod, through `kubectl exec`.
//!
//! Kubernetes may drop the output that is in transit when a command exits. So the subcommand runs
//! under `volume relay`, which frames its streams, appends its result, and exits only when its
//! input is closed. The sidecar's module `relay` defines the format. With an image that lacks
//! `volume relay`, the subcommand runs directly.

use std::io;
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _, DuplexStream};
use tokio::task::JoinSet;

use crate::kubernetes::kubectl::{
    CONTAINER_PROGRAM, Kubectl, KubectlError, Process, REQUEST_TIMEOUT,
};

/// The longest frame of the input, and of standard error.
const FRAME_BYTES: usize = 1 << 16;

/// How long `kubectl` may take to exit after the result has arrived.
const CLOSING_LIMIT: Duration = Duration::from_secs(5);

/// The advice for a stream that was cut short.
pub(crate) const RETRY: &str = "check the connection to the cluster, and retry; over a slow link, \
     name the sidecar image of this release with --image";

/// A running subcommand. Dropping it ends its `kubectl`.
pub(crate) struct Exec {
    pub(crate) stdin: Option<Box<dyn AsyncWrite + Send + Unpin>>,
    pub(crate) stdout: Option<Box<dyn AsyncRead + Send + Unpin>>,
    /// One task, which returns standard error.
    ending: JoinSet<Result<Vec<u8>, KubectlError>>,
}

/// What a successful subcommand has printed.
pub(crate) struct Printed {
    pub(crate) stdout: Vec<u8>,
    pub(crate) stderr: Vec<u8>,
}

impl Exec {
    /// Starts the subcommand. `reads` is true if it reads standard input.
    ///
    /// The container is always named, because a service mesh may have put its own first.
    pub(crate) async fn start(
        kubectl: &Kubectl,
        pod: &str,
        container: &str,
        arguments: &[&str],
        reads: bool,
    ) -> Result<Self, KubectlError> {
        let container = format!("--container={container}");
        let program = [pod, &container, "--", CONTAINER_PROGRAM];
        let mut ending = JoinSet::new();
        if !has_relay(kubectl, &program).await? {
            let stdin = format!("--stdin={reads}");
            let words = [&["exec", &stdin], &program[..], arguments].concat();
            let mut process = kubectl.spawn(&words).await?;
            let (stdin, stdout) = (process.stdin.take(), process.stdout.take());
            ending.spawn(async { Ok(process.finish().await?.stderr) });
            return Ok(Self {
                stdin: Some(Box::new(stdin.expect("it is piped"))),
                stdout: Some(Box::new(stdout.expect("it is piped"))),
                ending,
            });
        }
        let relay = ["volume", "relay", "--"];
        let words = [&["exec", "--stdin"], &program[..], &relay, arguments].concat();
        let process = kubectl.spawn(&words).await?;
        let (stdin, input) = tokio::io::duplex(FRAME_BYTES);
        let (stdout, output) = tokio::io::duplex(FRAME_BYTES);
        ending.spawn(relay_streams(process, input, output));
        Ok(Self {
            stdin: Some(Box::new(stdin)),
            stdout: Some(Box::new(stdout)),
            ending,
        })
    }

    /// Waits for the subcommand to exit, and fails unless it succeeded.
    pub(crate) async fn finish(mut self) -> Result<Printed, KubectlError> {
        drop(self.stdin);
        let mut stdout = Vec::new();
        if let Some(mut rest) = self.stdout {
            // The read fails only if the writing task has failed, and that task returns the cause.
            let _ = rest.read_to_end(&mut stdout).await;
        }
        let ended = self.ending.join_next().await.expect("there is one task");
        let stderr = ended.expect("it does not panic")?;
        Ok(Printed { stdout, stderr })
    }
}

async fn has_relay(kubectl: &Kubectl, program: &[&str]) -> Result<bool, KubectlError> {
    let words = [&["exec"], program, &["volume", "relay", "--help"]].concat();
    match kubectl.run_within(&words, REQUEST_TIMEOUT).await {
        // The program's own message may have been dropped.
        Err(KubectlError::Failed { said, .. })
            if said.contains("unrecognized subcommand") || said.ends_with("exit code 2") =>
        {
            Ok(false)
        }
        asked => asked.map(|_| true),
    }
}

/// Passes both streams on until the result has arrived, and only then closes the input of `kubectl`.
async fn relay_streams(
    mut process: Process,
    input: DuplexStream,
    output: DuplexStream,
) -> Result<Vec<u8>, KubectlError> {
    let mut sink = process.stdin.take().expect("it is piped");
    let source = process.stdout.take().expect("it is piped");
    let send = async {
        // If the subcommand stops reading, its result says why.
        let _ = frame(input, &mut sink).await;
        std::future::pending().await
    };
    let result = tokio::select! {
        result = send => result,
        result = unframe(source, output) => result,
    };
    drop(sink);
    let failed = |said: &str| KubectlError::Failed {
        verb: "exec".to_owned(),
        said: said.trim().to_owned(),
    };
    let Ok((has_succeeded, stderr)) = result else {
        process.finish().await?;
        return Err(failed("the connection has ended before the command"));
    };
    // The subcommand's result has arrived, so the exit status of `kubectl` does not matter.
    let _ = tokio::time::timeout(CLOSING_LIMIT, process.finish()).await;
    if has_succeeded {
        return Ok(stderr);
    }
    Err(failed(&String::from_utf8_lossy(&stderr)))
}

async fn frame(
    mut input: impl AsyncRead + Unpin,
    mut sink: impl AsyncWrite + Unpin,
) -> io::Result<()> {
    let mut buffer = vec![0; FRAME_BYTES];
    loop {
        let count = input.read(&mut buffer).await?;
        let length = u32::try_from(count).map_err(io::Error::other)?;
        let bytes = [&length.to_be_bytes(), &buffer[..count]].concat();
        sink.write_all(&bytes).await?;
        if count == 0 {
            return sink.flush().await;
        }
    }
}

/// Copies the subcommand's output, and returns whether it has succeeded, and its standard error.
async fn unframe(
    mut source: impl AsyncRead + Unpin,
    mut output: impl AsyncWrite + Unpin,
) -> io::Result<(bool, Vec<u8>)> {
    while let length @ 1.. = source.read_u32().await? {
        // After an incomplete frame, the next length is missing.
        tokio::io::copy(&mut (&mut source).take(length.into()), &mut output).await?;
    }
    let has_succeeded = source.read_u8().await? == 0;
    let mut stderr = vec![0; FRAME_BYTES.min(source.read_u32().await? as usize)];
    source.read_exact(&mut stderr).await?;
    Ok((has_succeeded, stderr))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn an_output_that_lacks_any_of_its_end_has_no_result() {
        let whole = b"\0\0\0\x02ab\0\0\0\x01c\0\0\0\0\x01\0\0\0\x03why";
        let mut output = Vec::new();
        let result = unframe(&whole[..], &mut output).await.unwrap();
        assert_eq!((result, &output[..]), ((false, b"why".into()), &b"abc"[..]));
        for length in 0..whole.len() {
            let result = unframe(&whole[..length], Vec::new()).await;
            assert!(result.is_err(), "{length}");
        }
    }
}
