//! Waiting for an approved configuration.

use std::time::{Duration, Instant};

use byzantine_base::telemetry::status::Status;
use byzantine_cli_base::output;
use byzantine_proof::Configuration;

use super::name;
use super::target::Target;
use crate::error::CliError;
use crate::local::reconfiguration::{approvals, refusal};

const PERIOD: Duration = Duration::from_millis(250);

const FOLLOW_TIMEOUT: Duration = Duration::from_secs(10);

/// Prints each new state of the approval until `next` takes effect, or no longer can.
pub(super) async fn wait(target: &Target, next: &Configuration) -> Result<(), CliError> {
    let mut shown = String::new();
    loop {
        let is_approved = target.successor()?.as_ref() == Some(next);
        match (target.has_reached(next)?, is_approved) {
            // `byz run` has yet to stop the replicas that left.
            (Some(true), true) if target.local().is_some() => {}
            (Some(true), _) => break,
            (Some(false), _) => {
                let why = format!("another {} took effect instead", name(next));
                return Err(refusal(why, "propose the change again"));
            }
            (None, false) => return Err(refusal("it was withdrawn", "approve it again")),
            (None, true) => {
                let statuses = target.statuses().await?;
                let silent = statuses.iter().all(Option::is_none);
                let silent = silent.then(|| "waiting for the sidecar to respond".to_owned());
                if let Some(line) = approvals(&statuses, next).or(silent)
                    && line != shown
                {
                    output::print(&line);
                    shown = line;
                }
            }
        }
        tokio::time::sleep(PERIOD).await;
    }
    let_others_follow(target, next).await?;
    let (name, epoch) = (name(next), next.membership().epoch());
    output::print(format_args!("{name} is in effect (epoch {epoch})"));
    if let Some(switch) = next.switch() {
        output::print(format_args!(
            "the service is paused\n  next: once a quorum has its pause snapshot, restart the \
             sidecar with app.version: {}, and the new app with empty data",
            switch.version
        ));
    }
    Ok(())
}

/// Gives the replicas that respond a moment to adopt `next` too, so that the next command finds them
/// in it.
async fn let_others_follow(target: &Target, next: &Configuration) -> Result<(), CliError> {
    let lags = |status: &Status| {
        let own = status.configuration.as_ref();
        own.is_some_and(|own| own.number < next.number())
    };
    let started = Instant::now();
    while target.statuses().await?.iter().flatten().any(lags) && started.elapsed() < FOLLOW_TIMEOUT
    {
        tokio::time::sleep(PERIOD).await;
    }
    Ok(())
}
