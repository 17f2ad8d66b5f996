//! `byzantine-sidecar volume`: what `byz backup` and `byz restore` run in their pods, since the
//! images have no shell and no tar.

use std::ffi::OsString;
use std::io::{self, BufWriter, Read as _};
use std::path::PathBuf;
use std::process::ExitCode;

use byzantine_store::archive;
use clap::Parser;
use nix::sys::signal::{SigSet, Signal};

use super::kubectl_exec;
use super::tool::{exit_code, subcommand};

/// Copy the volume of a stopped replica.
#[derive(Debug, Parser)]
#[command(bin_name = "byzantine-sidecar volume")]
enum Command {
    /// Keep the container running until SIGTERM.
    Hold,
    /// Write a tar archive to standard output, and its SHA-256 to standard error.
    Export {
        /// Where the volume is mounted.
        directory: PathBuf,
    },
    /// Unpack a tar archive from standard input into an empty volume.
    Import {
        /// Where the volume is mounted.
        directory: PathBuf,
        /// The archive's length.
        #[arg(long)]
        bytes: u64,
        /// The archive's SHA-256, in hexadecimal.
        #[arg(long)]
        sha256: String,
    },
    /// Run another subcommand with framed streams, and exit only when standard input ends.
    Relay {
        /// The subcommand and its arguments.
        #[arg(last = true, required = true)]
        arguments: Vec<OsString>,
    },
}

/// Runs the subcommand `volume`, if the process was started with it.
pub fn run_volume_tool() -> Option<ExitCode> {
    let done = match subcommand("volume")? {
        Command::Hold => hold(),
        Command::Export { directory } => {
            let output = BufWriter::new(io::stdout().lock());
            archive::export(&directory, output).map(|sha256| eprintln!("sha256 {sha256}"))
        }
        Command::Import {
            directory,
            bytes,
            sha256,
        } => archive::import(&directory, io::stdin().lock().take(bytes), &sha256),
        Command::Relay { arguments } => kubectl_exec::run(&arguments),
    };
    Some(exit_code("cannot copy the volume: ", done))
}

fn hold() -> io::Result<()> {
    let signals = SigSet::from_iter([Signal::SIGTERM, Signal::SIGINT]);
    // The first process of a container ignores signals that it neither blocks nor handles.
    signals.thread_block()?;
    signals.wait()?;
    Ok(())
}
