//! Starts the backup socket, and `byzantine-sidecar backup`, which connects `kubectl exec` to it.

use std::io::{self, BufRead as _, Read as _, Write as _};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::Arc;

use byzantine_config::Config;
use byzantine_proof::Chain;
use clap::Parser;

use super::Foundation;
use crate::backup::{self, MAX_REQUEST_BYTES, Server, Source};

/// Pass a request of `byz online-backup` to the running sidecar, and print the response.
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
    pub(super) fn serve_backups(&self, chain: &Chain) -> Option<Server> {
        let stores = self.stores.clone();
        let source = Source::new(
            Arc::clone(&self.config),
            chain.at(0).clone(),
            (stores.ledger, stores.blobs, stores.snapshots),
            stores.disk,
        );
        let server = Server::start(&self.config.data, source);
        let warn = |error: &io::Error| tracing::warn!(%error, "cannot create the backup socket");
        server.inspect_err(warn).ok()
    }
}

/// Runs the subcommand `backup`, if the process was started with it.
pub fn run_backup_tool() -> Option<ExitCode> {
    if std::env::args_os().nth(1)? != "backup" {
        return None;
    }
    let command = Command::parse_from(std::env::args_os().skip(1));
    let config = Config::load_for(&command.config, command.replica).map_err(io::Error::other);
    if let Err(error) = config.and_then(|it| relay(&it.data)) {
        eprintln!("cannot reach the sidecar's backup socket: {error}");
        return Some(ExitCode::FAILURE);
    }
    Some(ExitCode::SUCCESS)
}

fn relay(data: &Path) -> io::Result<()> {
    let mut request = Vec::new();
    let mut input = io::stdin().lock().take(MAX_REQUEST_BYTES);
    input.read_until(b'\n', &mut request)?;
    let mut runtime = tokio::runtime::Builder::new_current_thread();
    let connect = async { backup::connect(data).await?.into_std() };
    let mut stream = runtime.enable_io().build()?.block_on(connect)?;
    stream.set_nonblocking(false)?;
    // A sidecar that refuses does not read the request, and its response says why.
    let _ = stream.write_all(&request);
    stream.shutdown(std::net::Shutdown::Write)?;
    let mut output = io::stdout().lock();
    io::copy(&mut stream, &mut output)?;
    output.flush()
}
