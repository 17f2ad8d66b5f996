//! What `byz void`, `byz snapshot`, `byz recover --from-files` and `byz exec` run in a pod, since the
//! images have no shell. Each subcommand writes a file that the running sidecar polls, or prints one.

use std::path::PathBuf;
use std::process::ExitCode;

use byzantine_config::{CommandResult, Config};
use byzantine_proof::Digest;
use byzantine_recovery::Position;
use byzantine_store::point_orders::{FilesApproval, FilesRequest, PauseRequest, SnapshotRequest};
use byzantine_store::void_approval::VoidApproval;
use clap::{Args, Parser};

use super::tool::exit_code;

#[derive(Debug, Parser)]
#[command(name = "byzantine-sidecar")]
enum Order {
    /// Print how the last command of `byz exec` has ended here, as JSON.
    CommandResult {
        #[command(flatten)]
        replica: Replica,
    },
    /// Approve voiding the request at which this replica's replay has stopped.
    Void {
        /// The request, as the replica's status names it.
        #[arg(value_name = "SEQUENCE.INDEX")]
        request: Position,
        #[command(flatten)]
        replica: Replica,
    },
    /// Ask for a restart point.
    RequestSnapshot {
        /// The call that the snapshot must contain.
        covering: u64,
        #[command(flatten)]
        replica: Replica,
    },
    /// Stop the app in order and keep its files, if too many other replicas' replays differ.
    RequestFiles {
        #[command(flatten)]
        replica: Replica,
    },
    /// Stop the app at a restart point and keep its files. It resumes unless this is repeated.
    RequestPause {
        /// The call that the files must contain; without it, the pause ends.
        covering: Option<u64>,
        #[command(flatten)]
        replica: Replica,
    },
    /// Approve continuing from kept files, or from another replica's snapshot.
    ApproveFiles {
        /// Their digest, as the replica's status names it.
        #[arg(value_parser = parse_digest)]
        digest: Digest,
        /// They have every write up to this call.
        finished: u64,
        /// Approve them even if they lack an acknowledged write.
        #[arg(long)]
        accept_loss: bool,
        #[command(flatten)]
        replica: Replica,
    },
}

#[derive(Debug, Args)]
struct Replica {
    /// The sidecar's configuration.
    #[arg(long, value_name = "FILE")]
    config: PathBuf,
    /// Which replica this is, where all share one configuration.
    #[arg(long, value_name = "N")]
    replica: Option<u8>,
}

/// Runs the subcommand `void`, `request-snapshot`, `request-files`, `request-pause`, `approve-files` or
/// `command-result`, if the process was started with it.
pub fn run_order_tool() -> Option<ExitCode> {
    let first = std::env::args_os().nth(1)?;
    if !<Order as clap::Subcommand>::has_subcommand(first.to_str()?) {
        return None;
    }
    Some(exit_code("cannot record it: ", Order::parse().record()))
}

impl Order {
    fn record(&self) -> Result<(), String> {
        let (Self::Void { replica, .. }
        | Self::RequestSnapshot { replica, .. }
        | Self::CommandResult { replica }
        | Self::RequestFiles { replica }
        | Self::RequestPause { replica, .. }
        | Self::ApproveFiles { replica, .. }) = self;
        let config = Config::load_for(&replica.config, replica.replica);
        let data = config.map_err(|error| error.to_string())?.data;
        let written = match *self {
            Self::CommandResult { .. } => print(&data.join(CommandResult::FILE)),
            Self::Void { request, .. } => VoidApproval::of(&data).give(request),
            Self::RequestSnapshot { covering, .. } => SnapshotRequest::of(&data).make(covering),
            Self::RequestFiles { .. } => FilesRequest::of(&data).make(),
            Self::RequestPause { covering, .. } => PauseRequest::of(&data).set(covering),
            Self::ApproveFiles {
                digest,
                finished,
                accept_loss,
                ..
            } => FilesApproval::of(&data).give(digest, finished, accept_loss),
        };
        written.map_err(|error| format!("{}: {error}", data.display()))
    }
}

fn print(file: &std::path::Path) -> std::io::Result<()> {
    let copy = |mut file| std::io::copy(&mut file, &mut std::io::stdout()).map(drop);
    byzantine_files::ignore_missing(std::fs::File::open(file).and_then(copy))
}

fn parse_digest(text: &str) -> Result<Digest, &'static str> {
    Digest::from_hex(text).ok_or("a digest has 64 lower-case hexadecimal digits")
}
