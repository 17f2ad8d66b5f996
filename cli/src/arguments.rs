//! The command line.

mod advice;
mod help;
mod layout;
#[cfg(all(test, target_os = "linux"))]
mod reference;

use std::ffi::OsString;
use std::path::Path;

#[cfg(target_os = "linux")]
use byzantine_host::app::guard::GuardArguments;
use clap::error::{ContextKind, ContextValue};
use clap::{Args, CommandFactory as _, FromArgMatches as _, Parser, Subcommand};
use clap_complete::Shell;

#[cfg(target_os = "linux")]
use crate::commands::audit::AuditArguments;
use crate::commands::backup::BackupArguments;
#[cfg(target_os = "linux")]
use crate::commands::bench::BenchArguments;
use crate::commands::call::CallArguments;
use crate::commands::check::CheckArguments;
#[cfg(target_os = "linux")]
use crate::commands::doctor::DoctorArguments;
use crate::commands::evidence::EvidenceArguments;
use crate::commands::exec::ExecArguments;
#[cfg(target_os = "linux")]
use crate::commands::export::ExportArguments;
use crate::commands::keygen::KeygenArguments;
#[cfg(target_os = "linux")]
use crate::commands::migrate::MigrateArguments;
use crate::commands::online_backup::OnlineBackupArguments;
use crate::commands::policy::PolicyArguments;
use crate::commands::proxy::ProxyArguments;
use crate::commands::purge::PurgeArguments;
#[cfg(target_os = "linux")]
use crate::commands::reconfigure::ReconfigureArguments;
use crate::commands::recover::RecoverArguments;
#[cfg(target_os = "linux")]
use crate::commands::relay::RelayArguments;
use crate::commands::replace::ReplaceArguments;
use crate::commands::restore::RestoreArguments;
#[cfg(target_os = "linux")]
use crate::commands::run::{RunArguments, SidecarArguments};
use crate::commands::snapshot::SnapshotArguments;
use crate::commands::status::StatusArguments;
#[cfg(not(target_os = "linux"))]
use crate::commands::unsupported::{
    Ignored as AuditArguments, Ignored as BenchArguments, Ignored as DoctorArguments,
    Ignored as ExportArguments, Ignored as GuardArguments, Ignored as MigrateArguments,
    Ignored as ReconfigureArguments, Ignored as RelayArguments, Ignored as RunArguments,
    Ignored as SidecarArguments, Ignored as VerifyBackupArguments,
};
use crate::commands::verify::VerifyArguments;
#[cfg(target_os = "linux")]
use crate::commands::verify_backup::VerifyBackupArguments;
use crate::commands::void::VoidArguments;

/// Run, call and inspect HTTP services that tolerate crashed and malicious replicas.
///
/// Byzantine runs 3f+1 replicas of a deterministic HTTP service and orders their requests with
/// PBFT. Each response carries a proof that clients can verify offline.
#[derive(Debug, Parser)]
#[command(name = "byz", version = byzantine_version::VERSION)]
#[command(arg_required_else_help = true, after_long_help = EXAMPLES)]
pub(crate) struct Arguments {
    #[command(subcommand)]
    pub(crate) command: Command,
    /// What to add if the command fails, because it may have meant a service of `byz run`.
    #[arg(skip)]
    pub(crate) advice: Option<String>,
}

impl Arguments {
    /// The command line with its arranged help.
    pub(crate) fn definition() -> clap::Command {
        help::arrange(Self::command())
    }

    /// Parses the process's arguments. Help and the version are errors too.
    pub(crate) fn from_command_line() -> Result<Self, clap::Error> {
        let mut words: Vec<_> = std::env::args_os().collect();
        // kubectl runs a plugin under this name, which help should not show.
        let is_plugin =
            |it: &&mut OsString| Path::new(it).file_stem() == Some("kubectl-byz".as_ref());
        if let Some(program) = words.first_mut().filter(is_plugin) {
            *program = "kubectl byz".into();
        }
        let mut root = Self::definition();
        let matches = root.try_get_matches_from_mut(&words).map_err(|mut error| {
            let command = words.get(1).and_then(|it| it.to_str());
            if let Some(tip) = command.and_then(|it| advice::misplaced_word(it, &error)) {
                let tips = ContextValue::StyledStrs(vec![tip.into()]);
                error.insert(ContextKind::Suggested, tips);
            }
            error
        })?;
        Ok(Self {
            advice: advice::local_alternative(&root, &matches),
            ..Self::from_arg_matches(&matches)?
        })
    }
}

const EXAMPLES: &str = "\
Examples:
  byz run -- ./my-service --port {port}          run four replicas of a program
  byz run -f byzantineservice.yaml               run the service in a manifest
  byz call http://127.0.0.1:15080/ --policy .byzantine/my-service/policy
  curl -si http://127.0.0.1:15090/ > response && byz verify --policy POLICY response
  byz status --watch                             watch the health of the replicas
  byz doctor -- ./my-service --port {port}       check that a program is deterministic

Naming a service:
  byz COMMAND NAME [-n NAMESPACE] [--context C]  on Kubernetes (default: the context's namespace)
  byz COMMAND [--data DIR]                       of `byz run` (default: the only one in .byzantine)

A NAME never means a service of `byz run`. For one of those, `byz call` takes a gateway's URL and
--policy DIR/policy, because its --data is curl's, and `byz proxy` needs --data.

Exit codes:
  0  success, or the response is verified
  1  failure, or the response is not verified
  2  invalid usage
  3  no result: an input is unreadable, or the service is unreachable

If standard output cannot be written, a command says so, finishes its work, and exits with 1 instead
of 0. A closed pipe, as with `| head`, gives no message and changes no exit code. In both cases
`status --watch` and a proxy that is starting end, and `run` keeps serving.";

/// What to do.
#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Run a service's replicas on this machine
    Run(Box<RunArguments>),
    /// Send a request and print the verified response
    Call(CallArguments),
    /// Validate manifests offline, with line numbers
    Check(CheckArguments),
    /// Run a local proxy that verifies responses for any HTTP client
    Proxy(ProxyArguments),
    /// Verify a saved response offline
    Verify(VerifyArguments),
    /// Verify an evidence file, and name the replicas it convicts
    Evidence(EvidenceArguments),
    /// Print the policy: the keys that proofs are checked against
    Policy(PolicyArguments),
    /// Show whether a service is healthy, and what to do if it is not
    Status(StatusArguments),
    /// Change the members, keys or settings of a running service
    Reconfigure(Box<ReconfigureArguments>),
    /// Send the app's calls to other services, with their credentials
    Relay(RelayArguments),
    /// Take a certified snapshot of a Directory app now
    Snapshot(SnapshotArguments),
    /// Apply a command to the app's files, once and on all replicas
    Exec(ExecArguments),
    /// Remove every copy of the data that the app has deleted
    Purge(PurgeArguments),
    /// Give up a write that crashes or hangs the app in every replay
    Void(VoidArguments),
    /// Give a replica on Kubernetes new volumes on another node
    Replace(ReplaceArguments),
    /// Make an encrypted backup of a service while it serves
    OnlineBackup(OnlineBackupArguments),
    /// Verify an online backup offline
    VerifyBackup(VerifyBackupArguments),
    /// Write the app's current data as ordinary files
    Export(ExportArguments),
    /// Stop a service on Kubernetes, and copy its volumes and keys
    Backup(BackupArguments),
    /// Create a service on Kubernetes from a copy of `byz backup`
    Restore(RestoreArguments),
    /// Restore an online backup, or continue a service that is stuck
    Recover(RecoverArguments),
    /// Check whether a program behaves the same on every replica
    Doctor(Box<DoctorArguments>),
    /// Compare the replicas' ledgers, or replay one against the app
    Audit(AuditArguments),
    /// Compare latency and throughput with the unreplicated app
    Bench(BenchArguments),
    /// Generate the secret keys of a replica, a client or a relay
    Keygen(KeygenArguments),
    /// Convert the data of an early release to the current format
    Migrate(MigrateArguments),
    /// Print a completion script for a shell
    Completions(CompletionsArguments),
    /// One replica's sidecar; started by `run`
    #[command(hide = true)]
    Sidecar(SidecarArguments),
    /// Ends a program when `run` ends; started by `run`
    #[command(hide = true)]
    Guard(GuardArguments),
}

/// Arguments of `byz completions`.
#[derive(Debug, Args)]
#[command(
    after_help = "Example:\n  byz completions bash > ~/.local/share/bash-completion/completions/byz"
)]
pub(crate) struct CompletionsArguments {
    /// The shell to generate the script for
    pub(crate) shell: Shell,
}
