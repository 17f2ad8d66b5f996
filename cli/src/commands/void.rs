//! `byz void`: gives up an acknowledged write that no replay can get past.

use std::fmt::Display;
use std::process::ExitCode;
use std::time::{Duration, Instant};

use byzantine_cli_base::output;
use byzantine_cli_base::output::prompt;
use byzantine_recovery::Position;
use byzantine_status::{BlockingRequest, RecordedOutcall, Remedy, Reports, VoidStatus};
use clap::Args;

use crate::error::{CliError, CommandError};
use crate::kubernetes::kubectl::{Kubectl, failure};
use crate::service::admin;
use crate::service::target::{Order, Replicas, ServiceArguments};

const PERIOD: Duration = Duration::from_millis(500);

/// Arguments of `byz void`.
#[derive(Debug, Args)]
#[command(after_help = "\
Use it when `byz status` says that a write crashes or hangs the app in every replay, and the app
cannot be corrected. The write stays in the log, but the app is rebuilt without it: its effect is
lost, although its client holds a proof. Later writes that relied on it may have other effects.
Its outcalls are listed, and are not undone.
For a Directory app, `byz recover --from-files` usually keeps the write; this command warns if so.

A quorum of replicas must have stopped at the request, and their administrators must all run this.

Exit codes: 0 the request is void; 1 it was refused or got no quorum of votes; 3 no replica responds.

Examples:
  byz void 1042.0
  byz void 1042.0 wallet -n shop
  byz void 1042.0 --config sidecar.yaml")]
#[command(mut_args(|it| Kubectl::needing_name(it, ["data", "config"])))]
pub(crate) struct VoidArguments {
    /// The request, as `byz status` names it
    #[arg(value_name = "SEQUENCE.INDEX")]
    request: Position,
    #[command(flatten)]
    service: ServiceArguments,
    /// Do not ask for confirmation
    #[arg(short, long)]
    yes: bool,
    /// How long to wait for a quorum of votes
    #[arg(long, value_name = "DURATION", default_value = "5m")]
    timeout: humantime::Duration,
}

pub(crate) async fn execute(arguments: VoidArguments) -> Result<ExitCode, CliError> {
    let (request, replicas) = (arguments.request, Replicas::find(&arguments.service).await?);
    replicas.note_place().await;
    let statuses = ask(&replicas).await?;
    if is_void(&statuses, request) {
        output::print(format_args!("request {request} is already void"));
        if let Some(other) = other_blocker(&statuses, request) {
            output::warn(format_args!(
                "a replay has stopped at {other}; check the number"
            ));
        }
        return Ok(ExitCode::SUCCESS);
    }
    warn_of_better_way(&replicas).await;
    let summary = check(&statuses, request)?;
    warn_of_outcalls(records(&statuses, request));
    if !arguments.yes {
        confirm(request, summary)?;
    }
    let has_stopped = |number| {
        let mut reports = statuses.asked();
        reports.any(|(it, status)| it == number && blocking(status, request).is_some())
    };
    replicas.give(Order::Void(request), has_stopped).await?;
    wait(&replicas, request, arguments.timeout).await?;
    output::print(format_args!(
        "request {request} ({summary}) is void\n  next: the apps are rebuilt without it; follow \
         that with `byz status`, and tell the client that sent it"
    ));
    Ok(ExitCode::SUCCESS)
}

/// Returns the request's method and path, if a quorum may vote for voiding it.
fn check(statuses: &Reports<VoidStatus>, request: Position) -> Result<&str, CliError> {
    let count = statuses.count(|report| blocking(Some(report), request).is_some());
    if count == 0 {
        let next = match other_blocker(statuses, request) {
            Some(other) => format!("check the number: a replay has stopped at {other}"),
            None => {
                "see `byz status`; only a write that crashes or hangs every replay can be voided"
                    .to_owned()
            }
        };
        let mut records = statuses
            .present()
            .flat_map(|it| &it.blocked_by)
            .flat_map(|it| &it.records);
        let why = if records.any(|record| record.position == request) {
            format!("{request} is an outcall record, which stays")
        } else {
            format!("no replay has stopped at request {request}")
        };
        return Err(refusal(why, next));
    }
    let quorum = statuses.size().quorum();
    let of_others = statuses
        .size()
        .members()
        .saturating_sub(statuses.asked().len());
    // A faulty replica must not choose what the administrator confirms.
    let summary = statuses.claimed(|report| Some(&blocking(Some(report), request)?.summary));
    let Some((summary, _)) = summary.filter(|_| count + of_others >= quorum) else {
        let why = format!("{quorum} replicas must have stopped at request {request}, not {count}");
        let next = "wait for the other replays; if those succeed, the write can stay, and the \
                    stopped replicas need the others' app or a snapshot";
        return Err(refusal(why, next));
    };
    Ok(summary)
}

async fn ask(replicas: &Replicas) -> Result<Reports<VoidStatus>, CliError> {
    let statuses = admin::reports(replicas, "/voids").await;
    Ok(statuses.map_err(|attempts| NoVoidStatus { attempts })?)
}

/// The outcall records of the request, as enough of the stopped replicas list them.
fn records(statuses: &Reports<VoidStatus>, request: Position) -> &[RecordedOutcall] {
    let agreed = statuses.claimed(|report| Some(&blocking(Some(report), request)?.records[..]));
    agreed.map_or_default(|(records, _)| records)
}

fn warn_of_outcalls(records: &[RecordedOutcall]) {
    let records: Vec<String> = records.iter().cloned().map(String::from).collect();
    if !records.is_empty() {
        output::warn(format_args!(
            "voiding the request does not undo its outcalls, whose records are: {}\n  next: find \
             them in the relay's log, and undo them at the upstream",
            records.join(", ")
        ));
    }
}

async fn warn_of_better_way(replicas: &Replicas) {
    let statuses: Reports = admin::reports(replicas, "/status")
        .await
        .unwrap_or_default();
    if let Some((remedy, _)) = statuses.remedy().filter(|it| it.0 != Remedy::NoCopy) {
        output::warn(format_args!(
            "the service may be able to continue without giving up a write\n  next: {}",
            remedy.next_step(&replicas.words)
        ));
    }
}

fn confirm(request: Position, summary: &str) -> Result<(), CliError> {
    let question = format!("Give up {summary} (request {request})? This cannot be undone.");
    match prompt::confirm(&question, None) {
        Some(true) => Ok(()),
        Some(false) => Err(refusal("it was not confirmed", "nothing was changed")),
        None => Err(CliError::Usage {
            problem: format!("voiding {summary} (request {request}) cannot be undone"),
            next: "add --yes to confirm it",
        }),
    }
}

async fn wait(
    replicas: &Replicas,
    request: Position,
    timeout: humantime::Duration,
) -> Result<(), CliError> {
    let (began, mut shown) = (Instant::now(), None);
    loop {
        // A sidecar may be restarting.
        let statuses = ask(replicas).await.unwrap_or_default();
        if is_void(&statuses, request) {
            return Ok(());
        }
        let votes = statuses.reached(|report| Some(blocking(Some(report), request)?.votes.len()));
        if let Some(count) = votes.filter(|_| votes != shown) {
            let quorum = statuses.size().quorum();
            output::print(format_args!("{count} of {quorum} votes"));
            shown = votes;
        }
        if began.elapsed() >= *timeout {
            let why = format!("request {request} has no quorum of votes after {timeout}");
            let next = "ask the other administrators to run `byz void` too; your approval stands \
                        until your app is healthy again";
            return Err(refusal(why, next));
        }
        tokio::time::sleep(PERIOD).await;
    }
}

/// Another request at which a replay has stopped.
fn other_blocker(statuses: &Reports<VoidStatus>, request: Position) -> Option<Position> {
    let blockers = statuses.present().flat_map(|it| &it.blocked_by);
    let mut stopped = blockers.filter_map(|it| it.request.parse().ok());
    stopped.find(|it| *it != request)
}

fn is_void(statuses: &Reports<VoidStatus>, request: Position) -> bool {
    statuses.is_said(|report| report.void.contains(&request.to_string()))
}

fn blocking(status: Option<&VoidStatus>, request: Position) -> Option<&BlockingRequest> {
    let blocker = status?.blocked_by.as_ref();
    blocker.filter(|it| it.request == request.to_string())
}

fn refusal(why: impl Display, next: impl Display) -> CliError {
    failure(format_args!("cannot void the request: {why}"), next)
}

#[derive(Debug, thiserror::Error)]
#[error("no replica reports its void requests:\n{attempts}\n  next: check that the service runs")]
struct NoVoidStatus {
    attempts: String,
}

impl CommandError for NoVoidStatus {
    fn exit_code(&self) -> u8 {
        3
    }
}
