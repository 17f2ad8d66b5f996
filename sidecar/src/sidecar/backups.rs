//! Starts the backup socket, and `byzantine-sidecar backup`, which connects `kubectl exec` to it.

use std::io::{self, BufRead, BufReader, Read as _, Write};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::Arc;

use byzantine_config::Config;
use byzantine_maintenance::backup::{self, MAX_REQUEST_BYTES, Server, Source};
use byzantine_proof::{Chain, Membership};
use byzantine_status::BackupMessage;
use clap::Parser;

use super::kubectl_exec::Receipt;
use super::tool::{exit_code, subcommand};
use super::{Foundation, Shared};
use crate::driver::Snapshot;

/// Pass a request of `byz online-backup` to the running sidecar, and print the response.
///
/// After a complete response, it exits only when standard input ends.
#[derive(Debug, Parser)]
#[command(bin_name = "byzantine-sidecar backup")]
struct Command {
    /// The sidecar's configuration.
    #[arg(long, value_name = "FILE")]
    config: PathBuf,
    /// Which replica this is, where all share one configuration.
    #[arg(long, value_name = "N")]
    replica: Option<u8>,
}

impl Foundation {
    /// A replica also serves on a file system that has no sockets.
    pub(super) fn serve_backups(&self, chain: &Chain, shared: &Shared) -> Option<Server> {
        let stores = self.stores.clone();
        let source = Source::new(
            Arc::clone(&self.config),
            chain.at(0).clone(),
            (stores.ledger, stores.blobs, stores.snapshots),
            stores.disk,
        );
        let (status, latest) = (shared.snapshot.subscribe(), shared.chain.subscribe());
        let ledger = Arc::clone(&self.stores.ledger);
        let tolerated = self.config.consensus.checkpoint_interval;
        let source = source.unless_stale(Box::new(move || {
            if ledger.is_stranded() {
                return Some("the others have pruned the entries that it needs next");
            }
            let snapshot = status.borrow().clone();
            staleness(&snapshot, latest.borrow().current().membership(), tolerated)
        }));
        let server = Server::start(&self.config.data, source);
        let warn = |error: &io::Error| tracing::warn!(%error, "cannot create the backup socket");
        server.inspect_err(warn).ok()
    }
}

/// Why a replica may be more than `tolerated` sequences behind. The age of its last entry does not
/// count, because a service may be idle.
fn staleness(snapshot: &Snapshot, members: &Membership, tolerated: u64) -> Option<&'static str> {
    let Some(standing) = snapshot.standing.filter(|_| !snapshot.catching_up) else {
        return Some("it is catching up");
    };
    let connected = snapshot.peers.iter().filter(|it| it.connected).count();
    if connected + 1 < members.order_quorum() {
        return Some("it is not connected to a quorum");
    }
    let limit = standing.certified.0.saturating_add(tolerated);
    let ahead = snapshot
        .peers
        .iter()
        .filter(|it| it.report.certified.0 > limit);
    // Faulty replicas alone cannot invent a lag.
    (ahead.count() > members.f()).then_some("it lags behind the others")
}

/// Runs the subcommand `backup`, if the process was started with it.
pub fn run_backup_tool() -> Option<ExitCode> {
    let command: Command = subcommand("backup")?;
    let config = Config::load_for(&command.config, command.replica).map_err(io::Error::other);
    let done = config.and_then(|it| relay(&it.data));
    let prefix = "cannot reach the sidecar's backup socket: ";
    Some(exit_code(prefix, done))
}

fn relay(data: &Path) -> io::Result<()> {
    let mut request = Vec::new();
    let mut input = io::stdin().lock().take(MAX_REQUEST_BYTES);
    input.read_until(b'\n', &mut request)?;
    drop(input);
    let mut runtime = tokio::runtime::Builder::new_current_thread();
    let connect = async { backup::connect(data).await?.into_std() };
    let mut stream = runtime.enable_io().build()?.block_on(connect)?;
    stream.set_nonblocking(false)?;
    // A sidecar that refuses does not read the request, and its response says why.
    let _ = stream.write_all(&request);
    stream.shutdown(std::net::Shutdown::Write)?;
    // Only the exit tells `byz` of a response that ends early.
    if pass_on(BufReader::new(stream), io::stdout().lock())? {
        Receipt::after(|_| {})?.wait();
    }
    Ok(())
}

/// Copies a response, and returns whether it had a last message.
fn pass_on(mut response: impl BufRead, mut output: impl Write) -> io::Result<bool> {
    let mut line = Vec::new();
    while response.read_until(b'\n', &mut line)? > 0 {
        output.write_all(&line)?;
        let message = serde_json::from_slice(&line).ok();
        if let Some(BackupMessage::Data(length)) = message {
            io::copy(&mut (&mut response).take(length), &mut output)?;
        }
        output.flush()?;
        if let Some(BackupMessage::Done(_) | BackupMessage::Failed(_)) = message {
            return Ok(line.ends_with(b"\n"));
        }
        line.clear();
    }
    Ok(false)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_last_message_outside_the_data_completes_a_response() {
        let failed = "{\"failed\":\"full\"}\n";
        let data = format!("{{\"data\":{}}}\n{failed}", failed.len());
        let done = "{\"done\":{\"sequence\":9,\"sha256\":\"ab\"}}\n";
        for (response, is_complete) in [
            (format!("{data}{{\"progress\":[9,9]}}\n{done}"), true),
            (format!("{data}{failed}"), true),
            (format!("{data}{}", done.trim_end()), false),
            (data, false),
            (String::new(), false),
        ] {
            let mut output = Vec::new();
            let passed = pass_on(response.as_bytes(), &mut output).unwrap();
            assert_eq!(passed, is_complete, "{response}");
            assert_eq!(output, response.as_bytes());
        }
    }
}
