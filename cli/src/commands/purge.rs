//! `byz purge`: makes data that the app has deleted disappear from the replicas.

mod plan;

use std::process::ExitCode;
use std::time::{Duration, Instant};

use byzantine_cli_base::files::paths::{ReplicaDirectory, is_purged};
use byzantine_cli_base::output::{self, prompt};
use byzantine_status::{Remedy, Status};
use byzantine_switch::{Attempt, Stage};
use clap::Args;

use crate::error::CliError;
use crate::kubernetes::kubectl::{Kubectl, failure};
use crate::kubernetes::operation as cluster;
use crate::service::error::ServiceError;
use crate::service::target::{Replicas, WholeService};

const PERIOD: Duration = Duration::from_millis(500);

/// How long a replica may stay silent while it restarts, or halted before a repair.
const SILENCE: Duration = Duration::from_mins(1);

const SILENT: &str = "it does not respond";

const HALTED: &str = "its replay differs, and it needs an administrator";

/// Arguments of `byz purge`.
#[derive(Debug, Args)]
#[command(after_help = "\
The service pauses, and all replicas restart the app from a new certified snapshot. Each then
removes every earlier copy that it has. It cannot be undone, so it shows a plan and asks first.

It needs a Directory app. Whatever the app's files still hold stays, so delete the data first. For
SQLite, also run VACUUM.

Exit codes: 0 every replica has purged; 1 nothing was purged; 3 no replica responds, or the purge is
not finished. The remaining replicas then finish it by themselves.

Examples:
  byz purge
  byz purge credits -n shop --yes")]
#[command(mut_args(|it| Kubectl::needing_name(it, ["data"])))]
pub(crate) struct PurgeArguments {
    #[command(flatten)]
    service: WholeService,
    /// Purge without asking
    #[arg(long, short)]
    yes: bool,
    /// Only show the plan
    #[arg(long, conflicts_with = "yes")]
    dry_run: bool,
    /// How long to wait until every replica has purged
    #[arg(long, value_name = "DURATION", default_value = "10m")]
    timeout: humantime::Duration,
}

pub(crate) async fn execute(arguments: PurgeArguments) -> Result<ExitCode, CliError> {
    let (service, replicas) = (&arguments.service, arguments.service.replicas().await?);
    if arguments.service.name.is_some() {
        arguments.service.kubectl.note_place().await;
    }
    let statuses = replicas.ask::<Status>("/status").await;
    let statuses = statuses.map_err(|attempts| ServiceError::NoReplica { attempts })?;
    let numbered: Vec<_> = replicas.numbers().zip(statuses).collect();
    let places = match &service.name {
        Some(name) => cluster::check_purge(&service.kubectl, name).await?,
        None => plan::check_local(&replicas)?,
    };
    plan::check(&numbered, &replicas.words)?;
    output::print(plan::text(&numbered, &places));
    if arguments.dry_run {
        return Ok(ExitCode::SUCCESS);
    }
    if !arguments.yes && prompt::confirm("Purge?", None) != Some(true) {
        return Err(failure(
            "nothing was purged",
            "add --yes to purge without being asked",
        ));
    }
    let attempt = match &service.name {
        Some(name) => cluster::purge(&service.kubectl, name).await?,
        None => locally(&arguments, &replicas).await?,
    };
    if attempt.stage != Stage::Switched {
        let detail = attempt.detail.as_str();
        let (why, next) =
            (detail.rsplit_once("\n  next: ")).unwrap_or((detail, "fix that, and run this again"));
        return Err(failure(format!("nothing was purged: {why}"), next));
    }
    wait(&arguments, &attempt.version).await?;
    output::print(format_args!(
        "purged: no replica has a copy from before version {}",
        attempt.version
    ));
    Ok(ExitCode::SUCCESS)
}

#[cfg(target_os = "linux")]
async fn locally(arguments: &PurgeArguments, replicas: &Replicas) -> Result<Attempt, CliError> {
    use crate::local::operation::{Desk, Request};
    let request = Request {
        max_pause: arguments.service.max_pause,
        ..Request::default()
    };
    let directory = replicas.directory.as_deref().ok_or(CliError::NeedsLinux)?;
    let desk = Desk::of(directory);
    let _turn = desk.reserve()?;
    desk.ask(&request).await
}

#[cfg(not(target_os = "linux"))]
#[allow(
    clippy::unused_async,
    reason = "it has the signature of the one for Linux"
)]
async fn locally(_: &PurgeArguments, _: &Replicas) -> Result<Attempt, CliError> {
    Err(CliError::NeedsLinux)
}

async fn wait(arguments: &PurgeArguments, label: &str) -> Result<(), CliError> {
    let (began, mut shown) = (Instant::now(), Vec::new());
    loop {
        let left = remaining(&arguments.service, label).await;
        let left = left.unwrap_or_else(|error| vec![output::foreign::line(error)]);
        if left.is_empty() {
            return Ok(());
        }
        if (began.elapsed() >= SILENCE && is_hopeless(&left))
            || began.elapsed() >= *arguments.timeout
        {
            return Err(CliError::Undecided {
                why: format!(
                    "the purge is certified, and not finished:\n  {}",
                    left.join("\n  ")
                ),
                next:
                    "follow `byz status` if a replica stays down or halted; each then finishes it \
                       by itself"
                        .to_owned(),
            });
        }
        if left != shown && began.elapsed() >= 4 * PERIOD {
            output::note(format_args!("waiting for {}", left.join("; ")));
            shown = left;
        }
        tokio::time::sleep(PERIOD).await;
    }
}

/// Whether waiting cannot end the purge.
fn is_hopeless(left: &[String]) -> bool {
    left.iter().all(|it| it.ends_with(SILENT)) || left.iter().any(|it| it.ends_with(HALTED))
}

fn needs_administrator(status: &Status) -> bool {
    let remedy = status.points().and_then(|points| points.remedy);
    remedy.is_some_and(|it| !matches!(it, Remedy::Fetch | Remedy::Repair | Remedy::Wait))
}

/// What still has earlier copies, and why.
async fn remaining(service: &WholeService, label: &str) -> Result<Vec<String>, CliError> {
    let replicas = service.replicas().await?;
    let statuses = replicas.ask::<Status>("/status").await;
    let statuses = statuses.map_err(|attempts| ServiceError::NoReplica { attempts })?;
    let has_copies = |directory: &std::path::Path| !is_purged(directory, label);
    let directory = replicas.directory.as_deref();
    let why = |number, status: Option<Status>| {
        let is_halted = status.as_ref().is_some_and(needs_administrator);
        let purge = status.map(|it| {
            it.held
                .and_then(|it| it.purge)
                .filter(|it| it.label == label)
        });
        Some(match purge {
            None => SILENT.to_owned(),
            Some(None) => "it has not reached the purge".to_owned(),
            Some(Some(purge)) if !purge.is_done && is_halted => HALTED.to_owned(),
            Some(Some(purge)) if !purge.is_done => purge.detail,
            _ if has_copies(&ReplicaDirectory::of(directory?, number).0) => {
                "`byz run` removes its copies".to_owned()
            }
            _ => return None,
        })
    };
    let line = |(number, status)| Some(format!("replica {number}: {}", why(number, status)?));
    let mut left: Vec<String> = replicas.numbers().zip(statuses).filter_map(line).collect();
    if left.is_empty() && directory.is_some_and(has_copies) {
        left.push("the base: `byz run` removes its earlier files".to_owned());
    }
    if let Some(name) = service.name.as_ref().filter(|_| left.is_empty()) {
        let claims = cluster::earlier_claims(&service.kubectl, name).await?;
        left.extend(
            claims
                .iter()
                .map(|it| format!("pvc/{it}: it is deleted once its replica has purged")),
        );
    }
    Ok(left)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_wait_ends_only_for_replicas_that_cannot_finish_by_themselves() {
        for (remedy, is_needed) in [("KeptFiles", true), ("Snapshot", true), ("Repair", false)] {
            let mut status = Status::default();
            let directory = serde_json::json!({"points": {"remedy": remedy}});
            status.directory = serde_json::from_value(directory).unwrap();
            assert_eq!(needs_administrator(&status), is_needed, "{remedy}");
        }
        let hopeless = |left: [&str; 2]| is_hopeless(&left.map(str::to_owned));
        assert!(hopeless([SILENT, SILENT]) && hopeless(["copying the ledger", HALTED]));
        assert!(!hopeless(["copying the ledger", SILENT]));
    }
}
