//! `byz recover`: a new epoch from the survivors of a lost quorum, or with `--from-files`, the same
//! epoch from the files that the apps had.

mod consent;
#[cfg(target_os = "linux")]
mod destination;
mod from_files;
#[cfg(target_os = "linux")]
mod host;
mod kubernetes;
#[cfg(target_os = "linux")]
mod local;
#[cfg(target_os = "linux")]
mod unpacked;

use std::fmt::Display;
use std::path::PathBuf;
use std::process::ExitCode;

use byzantine_cli_base::output;
use clap::{ArgGroup, Args};
use consent::Consent;
use from_files::FromFilesArguments;
use kubernetes::{Task, recover_from_survivors};

use crate::client::epochs::acceptance;
use crate::error::CliError;
use crate::kubernetes::kubectl::Kubectl;
use crate::kubernetes::kubectl::resource::resource_name_or;
use crate::service::randomness::Replayed;
use crate::service::target::pod_words;

/// Arguments of `byz recover`.
#[derive(Debug, Args)]
#[command(
    args_conflicts_with_subcommands = true,
    after_help = "\
Use it when so many replicas have lost their keys or data that no quorum is left. It continues the
log of the stopped survivors in a new epoch, in which every member has new keys. It first says what
may be lost, and changes nothing without your consent. The survivors' data is set aside and kept.
If it is interrupted, run it again.

With --backup it creates the service from a file of `byz online-backup`, also in a new epoch.

After a loss, the replay of an app can give new requests the random numbers of lost ones. A Directory
app of behavior version 9 restarts with new ones; the others need --accept-repeated-randomness.

Clients refuse the new epoch until they accept the printed digest with `byz policy`.

With --from-files it continues a Directory service whose replays differ, from the files that its apps
had. Keys, policy and epoch stay. The service may run, or be a stopped `byz run`. The administrators
of a quorum must approve the same files.

If the replicas serve but have stored different data, --from-files lists what is known of each, and
--replica I continues from the files of one. The service pauses, and resumes by itself if the command
fails or is interrupted. The other replicas' files are saved in displaced/not-chosen.

With NAME and without -n, it names the namespace of the kubectl context and asks, even with --yes;
a script must give -n.

Examples:
  byz recover wallet -n shop
  byz recover --data .byzantine/wallet
  byz recover wallet -n shop --backup wallet.age --identity identity --policy policy
  byz recover --data wallet --backup wallet.age --identity identity --policy policy
  byz recover wallet -n shop --from-files
  byz recover --data .byzantine/wallet --from-files --replica 2
  byz recover --config sidecar.json --from-files --digest DIGEST
  byz recover inspect --config sidecar.json report-0
  byz recover plan --config sidecar.json report-0 report-1 report-2 report-3
  byz recover install --config sidecar.json --accept-recovery DIGEST --from copy report-*"
)]
#[command(mut_args(|it| Kubectl::needing_name(it, ["data", "config"])))]
#[command(group(ArgGroup::new("place").args(["name", "data"])))]
#[command(group(ArgGroup::new("choice").args(["name", "from_files"]).multiple(true)))]
pub(crate) struct RecoverArguments {
    #[cfg(target_os = "linux")]
    #[command(subcommand)]
    step: Option<host::Step>,
    /// The name of a service on Kubernetes
    #[arg(value_parser = resource_name_or("--data DIR"))]
    name: Option<String>,
    #[command(flatten)]
    kubectl: Kubectl,
    /// Treat this replica as lost although its claim exists, as on a dead node; with --from-files,
    /// leave its files out; may be repeated
    #[arg(long, value_name = "I", requires = "choice", conflicts_with = "backup")]
    without: Vec<usize>,
    /// The sidecar image that fills the new volumes [default: the service's]
    #[arg(long, requires = "name", conflicts_with = "data")]
    image: Option<String>,
    /// Keep the temporary copies of ledgers on the nodes' disks, if no volumes can be provisioned
    #[arg(long, requires = "name", conflicts_with = "data")]
    scratch_on_nodes: bool,
    /// The data directory of `byz run` [default: the only one in .byzantine]
    #[arg(long, value_name = "DIR")]
    data: Option<PathBuf>,
    #[command(flatten)]
    backup: BackupArguments,
    #[command(flatten)]
    files: FromFilesArguments,
    #[command(flatten)]
    consent: Consent,
}

/// The options that name a backup.
#[derive(Debug, Args)]
struct BackupArguments {
    /// Create the service or the data directory from this file of `byz online-backup`
    #[arg(long, value_name = "FILE", requires_all = ["place", "identity", "policy"])]
    #[arg(value_parser = byzantine_cli_base::files::named_path())]
    backup: Option<PathBuf>,
    /// The file of age-keygen that decrypts the backup
    #[arg(long, value_name = "FILE", requires = "backup")]
    identity: Option<PathBuf>,
    /// The trusted policy, of the backup's epoch or an earlier one
    #[arg(long, value_name = "FILE", requires = "backup")]
    policy: Option<PathBuf>,
}

pub(crate) async fn execute(arguments: &RecoverArguments) -> Result<ExitCode, CliError> {
    if let Some(name) = &arguments.name {
        let action = format!("recover {name}");
        arguments.kubectl.confirm_namespace(action).await?;
    }
    if arguments.files.from_files {
        return from_files::execute(arguments).await;
    }
    let Some(name) = &arguments.name else {
        #[cfg(target_os = "linux")]
        return on_this_machine(arguments).await.map(|()| ExitCode::SUCCESS);
        #[cfg(not(target_os = "linux"))]
        return Err(CliError::NeedsLinux);
    };
    let task = Task {
        kubectl: &arguments.kubectl,
        name,
        image: arguments.image.as_deref(),
        scratch_on_nodes: arguments.scratch_on_nodes,
        consent: arguments.consent,
    };
    let recovered = match &arguments.backup.backup {
        None => recover_from_survivors(task, &arguments.without).await?,
        #[cfg(target_os = "linux")]
        Some(_) => arguments.backup.restore(task).await?,
        #[cfg(not(target_os = "linux"))]
        Some(_) => return Err(CliError::NeedsLinux),
    };
    print_next_steps(&recovered.digest, None, recovered.repeating);
    output::print(format_args!(
        "A client that has kubectl can write `{}` in place of URL.",
        pod_words(name, &arguments.kubectl).trim_start()
    ));
    if !recovered.upstreams.is_empty() {
        output::print(
            "The relay is such a client: outcalls fail until its policy accepts the digest.",
        );
    }
    print_outcall_risk(&recovered.upstreams, recovered.may_lose);
    Ok(ExitCode::SUCCESS)
}

#[cfg(target_os = "linux")]
async fn on_this_machine(arguments: &RecoverArguments) -> Result<(), CliError> {
    if let Some(step) = &arguments.step {
        return host::run(step);
    }
    if let (Some(_), Some(directory)) = (&arguments.backup.backup, &arguments.data) {
        arguments.backup.restore_into(directory).await?;
    }
    local::recover(arguments)
}

/// Warns of what a recovery means for these upstreams.
fn print_outcall_risk(upstreams: &[String], may_lose: bool) {
    if may_lose && !upstreams.is_empty() {
        output::print(format_args!(
            "The outcalls of lost requests are not undone, and a retry repeats them. Compare the \
             app's data with that of {} before clients return.",
            output::abridged(upstreams, usize::MAX)
        ));
    }
}

/// What is left to do once the replicas are installed, for `epoch` if it is known here.
fn print_next_steps(digest: &impl Display, epoch: Option<u64>, repeating: Option<Replayed>) {
    output::print(format_args!(
        "Give clients the digest, by a way that they trust. Each of them runs:\n  byz policy URL \
         --policy FILE --accept-recovery {digest}"
    ));
    if let Some(ended) = epoch.and_then(|it| it.checked_sub(1)) {
        let lines = acceptance(&[digest], &[ended]);
        output::print(format_args!(
            "or adds these lines to its policy:\n  {}",
            lines.trim_end().replace('\n', "\n  ")
        ));
    }
    repeating.into_iter().for_each(Replayed::remind);
}

/// The app, if it can give out the random numbers of requests that `plan` loses.
#[cfg(target_os = "linux")]
fn repeating(
    app: Option<Replayed>,
    plan: &byzantine_maintenance::recover::Plan,
) -> Option<Replayed> {
    app.filter(|_| plan.may_lose() && !plan.renews_randomness())
}
