//! Fires the agreed timers of an app before a call or a stop.

use std::time::Duration;

use byzantine_base::runtime::app_timers::Step;

use super::client::AppClient;
use super::failure::CallFailure;
use crate::determinism::{Inputs, Moment, Occasion};

/// How much longer than `app.timeout` a step may take. Its watcher keeps to the timeout itself,
/// unless it is stopped.
const GRACE: Duration = Duration::from_secs(5);

/// Fires the timers that are due at `moment`, with its time and random numbers of their own.
///
/// # Errors
/// The app still runs, and the process that fires them does not. If the app is down too, what follows
/// finds that out.
pub(super) async fn fire(
    (client, inputs): (&AppClient, &mut Inputs),
    (moment, occasion): (&Moment, Occasion),
    step: Step,
    timeout: Duration,
) -> Result<(), CallFailure> {
    // The rest of a start must not depend on when the first call comes.
    if inputs.agenda().stepped() == 0 && Box::pin(client.wait_until_loaded()).await.is_err() {
        return Ok(());
    }
    inputs.enter(&inputs.timers_before(moment), occasion);
    let stepped = tokio::time::timeout(timeout + GRACE, client.timers().step(step)).await;
    inputs.leave();
    match stepped {
        Ok(Ok(true)) => {}
        Ok(Ok(false)) => {
            if let Some(trouble) = inputs.agenda().trouble() {
                tracing::warn!("{trouble}");
            }
        }
        _ if inputs.agenda().is_agreed() && Box::pin(client.listens()).await.is_ok() => {
            return Err(CallFailure::WithoutTimers);
        }
        _ => {}
    }
    Ok(())
}
