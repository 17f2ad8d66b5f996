//! `byz snapshot`: asks for a restart point, and waits for its certified snapshot.

mod progress;

use std::process::ExitCode;
use std::time::{Duration, Instant};

use byzantine_cli_base::output;
use clap::Args;
use progress::{Goal, Progress};

use crate::error::CliError;
use crate::kubernetes::kubectl::{Kubectl, failure};
use crate::service::admin;
use crate::service::error::ServiceError;
use crate::service::target::{Order, Replicas, ServiceArguments};

const PERIOD: Duration = Duration::from_millis(250);

/// How long replicas may report differing files while the votes for a snapshot still arrive.
const VOTING: Duration = Duration::from_secs(3);

const PRECAUTION_TIMEOUT: Duration = Duration::from_mins(2);

/// Arguments of `byz snapshot`.
#[derive(Debug, Args)]
#[command(after_help = "\
All replicas stop the app after the same request, take a snapshot of its files, and start it again.
Requests wait meanwhile. No replay then needs the earlier requests, and a replica whose replay differs
continues from the snapshot. If the newest certified snapshot has every request, nothing is restarted.

It needs a Directory app and behavior version 5 or later. The administrators of f+1 replicas must run it;
for an app that is declared crash-safe, one is enough.

Exit codes: 0 a certified snapshot has every earlier request; 1 it has not; 3 no replica responds.

Examples:
  byz snapshot
  byz snapshot wallet -n shop
  byz snapshot --config sidecar.yaml")]
#[command(mut_args(|it| Kubectl::needing_name(it, ["data", "config"])))]
pub(crate) struct SnapshotArguments {
    #[command(flatten)]
    service: ServiceArguments,
    /// How long to wait for the certified snapshot
    #[arg(long, value_name = "DURATION", default_value = "5m")]
    timeout: humantime::Duration,
}

pub(crate) async fn execute(arguments: SnapshotArguments) -> Result<ExitCode, CliError> {
    let replicas = Replicas::find(&arguments.service).await?;
    match take(&replicas, *arguments.timeout).await? {
        0 => output::print("the app has had no request, so it needs no snapshot"),
        call => output::print(format_args!(
            "a certified snapshot has every request up to call {call}"
        )),
    }
    Ok(ExitCode::SUCCESS)
}

/// Takes a snapshot before apps are stopped where the log has no restart point. They are rebuilt by
/// replay afterwards, which can give other files, and only the later requests then need one.
pub(crate) async fn take_as_precaution(replicas: &Replicas) {
    let statuses = admin::reports(replicas, "/status")
        .await
        .unwrap_or_default();
    // Whatever else is wrong with the service, the caller finds out.
    let Ok(goal) = Goal::of(&statuses, &replicas.words) else {
        return;
    };
    if matches!(goal.progress(&statuses), Progress::Certified) {
        return;
    }
    output::note("taking a snapshot");
    let taken = async {
        replicas.give(Order::Snapshot(goal.call), |_| true).await?;
        wait(replicas, &goal, PRECAUTION_TIMEOUT).await
    };
    if let Err(error) = taken.await {
        output::warn(format_args!(
            "going on without a new snapshot, so the app may have to replay: {error}"
        ));
    }
}

/// Returns the last call so far, once a certified snapshot has it. Progress goes to standard error.
pub(crate) async fn take(replicas: &Replicas, timeout: Duration) -> Result<u64, CliError> {
    let statuses = admin::reports(replicas, "/status").await;
    let statuses = statuses.map_err(|attempts| ServiceError::NoReplica { attempts })?;
    let goal = Goal::of(&statuses, &replicas.words)?;
    match goal.progress(&statuses) {
        Progress::Certified => return Ok(goal.call),
        Progress::Failed(error) => return Err(error),
        Progress::Differing(_) | Progress::Waiting(_) => {}
    }
    if !goal.is_crash_safe {
        output::warn(
            "the app is not declared crash-safe: if it fails to stop, every replica replays the \
             requests since its last snapshot\n  next: nothing, if the app exits cleanly on \
             SIGTERM; `byz doctor` checks that, and whether you can declare it with --crash-safe \
             (spec.app.state.crashSafe)",
        );
    }
    replicas.give(Order::Snapshot(goal.call), |_| true).await?;
    wait(replicas, &goal, timeout).await?;
    Ok(goal.call)
}

async fn wait(replicas: &Replicas, goal: &Goal<'_>, timeout: Duration) -> Result<(), CliError> {
    let (began, mut shown, mut differing) = (Instant::now(), String::new(), None);
    loop {
        // A sidecar may be restarting.
        let statuses = admin::reports(replicas, "/status")
            .await
            .unwrap_or_default();
        match goal.progress(&statuses) {
            Progress::Certified => return Ok(()),
            Progress::Failed(error) => return Err(error),
            Progress::Differing(error) => {
                if differing.get_or_insert_with(Instant::now).elapsed() >= VOTING {
                    return Err(error);
                }
            }
            Progress::Waiting(text) => {
                if text != shown {
                    output::note(&text);
                }
                (shown, differing) = (text, None);
            }
        }
        if began.elapsed() >= timeout {
            let (call, timeout) = (goal.call, humantime::format_duration(timeout));
            return Err(failure(
                format!("no certified snapshot has call {call} after {timeout}"),
                "see `byz status`: a quorum must serve, and no app switch may be paused. Unless \
                 the app is crash-safe, the administrators of f+1 replicas must run this; your \
                 request stands until a restart point fulfils it",
            ));
        }
        tokio::time::sleep(PERIOD).await;
    }
}
