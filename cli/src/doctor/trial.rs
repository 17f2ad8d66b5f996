//! Interrupts an instance between two rounds of requests, as a service does with its app.
//!
//! Every trial sends one round, then has its interruption, and then sends the [`sequel`]. The sequel
//! is compared with that of a trial without an interruption. In all of them the agreed time moves on
//! by the idle period, as it does in a replay.

use std::path::PathBuf;

use super::call::Outcome;
use super::finding::{Finding, Kind};
use super::instances::{Pace, RestartPoint, Series, Subject, is_log};
use super::settings::Settings;
use crate::error::CliError;
use crate::exchange::Exchange;
use crate::project::ProjectCopy;

/// How a trial with a restart point ended.
pub(super) enum Restarted {
    /// The outcomes of the sequel.
    Served(Vec<Outcome>),
    /// A service would take no snapshot, and skip the point.
    UncleanStop,
    /// Why the app did not start on the files that it had left.
    FailedStart(String),
}

/// The effects of an idle period.
pub(super) struct Idled {
    pub(super) changes: Vec<Finding>,
    /// The files other than logs that the app wrote meanwhile.
    pub(super) written: Vec<PathBuf>,
}

/// The requests after the interruption. The reads come first, since a write may restore what was lost.
pub(super) fn sequel(settings: &Settings) -> Vec<Exchange> {
    let all = settings.exchanges.iter();
    let reads = all.clone().filter(|exchange| exchange.is_read());
    reads.chain(all).cloned().collect()
}

pub(super) async fn uninterrupted(
    settings: &Settings,
    copy: &ProjectCopy,
) -> Result<Vec<Outcome>, CliError> {
    finish(settings, begin(settings, copy).await?).await
}

/// `expected` are the outcomes of a trial without an interruption.
pub(super) async fn with_idle_period(
    settings: &Settings,
    copy: &ProjectCopy,
    expected: &[Outcome],
) -> Result<Idled, CliError> {
    let mut subject = begin(settings, copy).await?;
    let mut written = subject.idle().await?;
    written.retain(|path| !is_log(copy, path));
    let (outcomes, sequel) = (finish(settings, subject).await?, sequel(settings));
    let comparison = &settings.comparison;
    let changes = comparison.findings(Kind::Timer, &sequel, [expected, &outcomes]);
    Ok(Idled { changes, written })
}

/// Trials with another `variant` differ only in the time and the random numbers of the new start.
pub(super) async fn with_restart_point(
    settings: &Settings,
    copy: &ProjectCopy,
    variant: u64,
) -> Result<Restarted, CliError> {
    Ok(
        match pass_point(settings, copy, begin(settings, copy).await?, variant).await? {
            Ok(subject) => Restarted::Served(finish(settings, subject).await?),
            Err(failure) => failure,
        },
    )
}

/// The sequel after a restart point at which the app is killed; `None` if it does not start again.
pub(super) async fn with_kill(
    settings: &Settings,
    copy: &ProjectCopy,
) -> Result<Option<Vec<Outcome>>, CliError> {
    let mut subject = begin(settings, copy).await?;
    let point = subject.reach_restart_point()?;
    subject.kill().await;
    match resume(settings, copy, point).await? {
        Ok(subject) => Ok(Some(finish(settings, subject).await?)),
        Err(_) => Ok(None),
    }
}

/// The outcomes of a first round that has a restart point after `count` requests. They end there if
/// the app does not pass it.
pub(super) async fn with_point_after(
    settings: &Settings,
    copy: &ProjectCopy,
    count: usize,
) -> Result<Vec<Outcome>, CliError> {
    let (before, after) = settings.exchanges.split_at(count);
    let mut subject = Subject::start_for_trial(settings, copy).await?;
    let mut outcomes = send_all(settings, &mut subject, before).await?;
    if let Ok(mut subject) = pass_point(settings, copy, subject, 0).await? {
        outcomes.extend(send_all(settings, &mut subject, after).await?);
        subject.stop().await;
    }
    Ok(outcomes)
}

async fn pass_point<'a>(
    settings: &'a Settings,
    copy: &'a ProjectCopy,
    mut subject: Subject<'a>,
    variant: u64,
) -> Result<Result<Subject<'a>, Restarted>, CliError> {
    let point = RestartPoint {
        variant,
        ..subject.reach_restart_point()?
    };
    if !subject.terminate().await {
        return Ok(Err(Restarted::UncleanStop));
    }
    resume(settings, copy, point).await
}

async fn resume<'a>(
    settings: &'a Settings,
    copy: &'a ProjectCopy,
    point: RestartPoint,
) -> Result<Result<Subject<'a>, Restarted>, CliError> {
    copy.discard_layers()?;
    match Subject::start_at(settings, copy, point).await {
        Ok(subject) => Ok(Ok(subject)),
        Err(CliError::App(error)) => Ok(Err(Restarted::FailedStart(error.to_string()))),
        Err(error) => Err(error),
    }
}

async fn begin<'a>(settings: &'a Settings, copy: &'a ProjectCopy) -> Result<Subject<'a>, CliError> {
    let mut subject = Subject::start_for_trial(settings, copy).await?;
    let mut series = Series::default();
    subject
        .extend(&mut series, 1, Pace::BackToBack, false)
        .await?;
    Ok(subject)
}

async fn finish(settings: &Settings, mut subject: Subject<'_>) -> Result<Vec<Outcome>, CliError> {
    subject.skip(settings.idle);
    let outcomes = send_all(settings, &mut subject, &sequel(settings)).await?;
    subject.stop().await;
    Ok(outcomes)
}

async fn send_all(
    settings: &Settings,
    subject: &mut Subject<'_>,
    exchanges: &[Exchange],
) -> Result<Vec<Outcome>, CliError> {
    let mut outcomes = Vec::new();
    for exchange in exchanges {
        outcomes.push(subject.send(exchange, &settings.host).await?);
        if outcomes.last().is_some_and(Outcome::is_final) {
            break;
        }
    }
    Ok(outcomes)
}
