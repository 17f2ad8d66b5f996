//! Gets every replica's files on the table before a plan may offer a loss.

use std::time::{Duration, Instant};

use byzantine_cli_base::output;
use byzantine_cli_base::output::prompt;
use byzantine_status::{Reports, Status};

use super::plan::{Choice, has_shown_files, named};
use super::{PERIOD, TIMEOUT};
use crate::commands::recover::RecoverArguments;
use crate::error::CliError;
use crate::kubernetes::kubectl::failure;
use crate::service::admin;
use crate::service::error::ServiceError;
use crate::service::target::{Order, Replicas};

/// How long a replica may take to name its files, or to begin the stop of its app. It may be faulty.
pub(super) const PATIENCE: Duration = Duration::from_secs(20);

/// The replicas' reports, once no better files are to be expected.
pub(super) async fn gather(
    replicas: &Replicas,
    mut statuses: Reports,
    choice: &Choice<'_>,
    arguments: &RecoverArguments,
) -> Result<Reports, CliError> {
    let serving = choice.apps_to_stop(&statuses);
    if !serving.is_empty() {
        output::print(format_args!(
            "The app still serves on {}, and may have writes that the others lack. It is stopped \
             in order first, and its files are kept. If you can undo what has made the replays \
             differ, do that instead, and restart only those replicas.",
            named(&serving)
        ));
        let is_given = arguments.consent.yes || arguments.consent.accept_loss;
        if !is_given && prompt::confirm("Stop it?", None) != Some(true) {
            return Err(failure("nothing is stopped", "to go on, add --yes"));
        }
        let is_serving = |number: usize| serving.iter().any(|it| usize::from(*it) == number);
        replicas.give(Order::Stop, is_serving).await?;
    }
    let (began, mut shown) = (Instant::now(), Vec::new());
    loop {
        let is_open =
            !serving.is_empty() || choice.of_running(&statuses).is_ok_and(|it| it.may_lose);
        let is_awaited = |it: &&Status| {
            let (is_asked, is_up) = (serving.contains(&it.replica), it.app.healthy);
            let limit = if is_asked && !is_up {
                arguments.files.timeout_or(TIMEOUT)
            } else {
                PATIENCE
            };
            is_open && !has_shown_files(it) && (is_asked || !is_up) && began.elapsed() < limit
        };
        let awaited = statuses.present().filter(is_awaited);
        let awaited: Vec<u8> = awaited.map(|it| it.replica).collect();
        // The others learn of a stopped app a moment later.
        if awaited.is_empty() && shown.is_empty() {
            return Ok(statuses);
        }
        if awaited != shown && !awaited.is_empty() {
            output::print(format_args!("waiting for the files of {}", named(&awaited)));
        }
        shown = awaited;
        tokio::time::sleep(PERIOD).await;
        statuses = ask(replicas).await?;
    }
}

pub(super) async fn ask(replicas: &Replicas) -> Result<Reports, CliError> {
    let statuses = admin::reports(replicas, "/status").await;
    Ok(statuses.map_err(|attempts| ServiceError::NoReplica { attempts })?)
}
