//! Interrupts an instance between two rounds of requests, as a service does with its app.
//!
//! Every trial sends one round, then has its interruption, and then sends the [`sequel`]. The sequel
//! is compared with that of a trial without an interruption. In all of them the agreed time moves on
//! by the idle period, as it does in a replay.

use byzantine_host::project::ProjectCopy;

use super::instance::{Instance, Variant};
use super::settings::Settings;
use crate::commands::doctor::problem::{Kind, Problem};
use crate::commands::doctor::response::Outcome;
use crate::error::CliError;
use crate::local::exchange::Exchange;

/// How a trial with a restart point ended.
pub(crate) enum Restarted {
    /// The outcomes of the sequel.
    Served(Vec<Outcome>),
    /// The app did not stop cleanly. A service would take no snapshot, and skip the restart point.
    FailedStop(String),
    /// Why the app did not start on the files that it had left.
    FailedStart(String),
}

/// The requests after the interruption. The reads come first, since a write may restore what was lost.
pub(crate) fn sequel(settings: &Settings) -> Vec<Exchange> {
    let all = settings.exchanges.iter();
    let reads = all.clone().filter(|exchange| settings.is_read(exchange));
    reads.chain(all).cloned().collect()
}

pub(crate) async fn uninterrupted(
    settings: &Settings,
    copy: &ProjectCopy,
) -> Result<Vec<Outcome>, CliError> {
    finish(begin(settings, copy).await?).await
}

pub(crate) async fn with_restart_point(
    settings: &Settings,
    copy: &ProjectCopy,
    variant: Variant,
) -> Result<Restarted, CliError> {
    Ok(
        match pass_point(copy, begin(settings, copy).await?, variant).await? {
            Ok(instance) => Restarted::Served(finish(instance).await?),
            Err(failure) => failure,
        },
    )
}

/// Runs a trial with an [aged](Variant::Aged) instance, and then sends each read twice. Returns the
/// outcomes of the sequel and the differences between the repeated reads, or `None` if the app
/// fails.
pub(crate) async fn with_aging(
    settings: &Settings,
    copy: &ProjectCopy,
) -> Result<Option<(Vec<Outcome>, Vec<Problem>)>, CliError> {
    let instance = begin(settings, copy).await?;
    let Ok(mut instance) = pass_point(copy, instance, Variant::Aged).await? else {
        return Ok(None);
    };
    instance.skip(settings.idle);
    let (outcomes, mut repeated) = (
        send_all(&mut instance, &sequel(settings)).await?,
        Vec::new(),
    );
    let mut is_serving = !outcomes.last().is_some_and(Outcome::is_final);
    for read in settings.exchanges.iter().filter(|it| settings.is_read(it)) {
        if is_serving {
            let both = [&instance.send(read).await?, &instance.send(read).await?];
            is_serving = !both[1].is_final();
            repeated.extend(settings.comparison.compare(Kind::Difference, read, both));
        }
    }
    instance.stop().await;
    Ok(is_serving.then_some((outcomes, repeated)))
}

/// Kills the app at a restart point, and returns the outcomes of the sequel, or `None` if the app
/// does not start again.
pub(crate) async fn with_kill(
    settings: &Settings,
    copy: &ProjectCopy,
) -> Result<Option<Vec<Outcome>>, CliError> {
    let instance = begin(settings, copy).await?;
    let ordinal = instance.ordinal();
    instance.kill().await;
    match resume(settings, copy, ordinal, Variant::Usual).await? {
        Ok(instance) => Ok(Some(finish(instance).await?)),
        Err(_) => Ok(None),
    }
}

/// Sends the first round with a restart point after `count` requests. The rest of that round is the
/// sequel.
pub(crate) async fn with_point_after(
    settings: &Settings,
    copy: &ProjectCopy,
    count: usize,
    variant: Variant,
) -> Result<Restarted, CliError> {
    let (before, after) = settings.exchanges.split_at(count);
    let mut instance = Instance::start_for_trial(settings, copy).await?;
    send_all(&mut instance, before).await?;
    let mut instance = match pass_point(copy, instance, variant).await? {
        Ok(instance) => instance,
        Err(failure) => return Ok(failure),
    };
    let outcomes = send_all(&mut instance, after).await?;
    instance.stop().await;
    Ok(Restarted::Served(outcomes))
}

async fn pass_point<'a>(
    copy: &'a ProjectCopy,
    instance: Instance<'a>,
    variant: Variant,
) -> Result<Result<Instance<'a>, Restarted>, CliError> {
    let (settings, ordinal) = (instance.settings(), instance.ordinal());
    if let Some(how) = instance.terminate().await {
        return Ok(Err(Restarted::FailedStop(how)));
    }
    resume(settings, copy, ordinal, variant).await
}

async fn resume<'a>(
    settings: &'a Settings,
    copy: &'a ProjectCopy,
    ordinal: u64,
    variant: Variant,
) -> Result<Result<Instance<'a>, Restarted>, CliError> {
    copy.discard_layers()?;
    match Instance::start_at(settings, copy, ordinal, variant).await {
        Ok(instance) => Ok(Ok(instance)),
        Err(CliError::App(error)) => Ok(Err(Restarted::FailedStart(error.to_string()))),
        Err(error) => Err(error),
    }
}

pub(crate) async fn begin<'a>(
    settings: &'a Settings,
    copy: &'a ProjectCopy,
) -> Result<Instance<'a>, CliError> {
    let mut instance = Instance::start_for_trial(settings, copy).await?;
    send_all(&mut instance, &settings.exchanges).await?;
    Ok(instance)
}

pub(crate) async fn finish(mut instance: Instance<'_>) -> Result<Vec<Outcome>, CliError> {
    let settings = instance.settings();
    instance.skip(settings.idle);
    let outcomes = send_all(&mut instance, &sequel(settings)).await?;
    instance.stop().await;
    Ok(outcomes)
}

async fn send_all(
    instance: &mut Instance<'_>,
    exchanges: &[Exchange],
) -> Result<Vec<Outcome>, CliError> {
    let mut outcomes = Vec::new();
    for exchange in exchanges {
        outcomes.push(instance.send(exchange).await?);
        if outcomes.last().is_some_and(Outcome::is_final) {
            break;
        }
    }
    Ok(outcomes)
}
