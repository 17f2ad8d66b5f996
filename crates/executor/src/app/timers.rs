//! Fires the agreed timers of an app before a call or a stop.

use std::time::Duration;

use byzantine_base::runtime::app_timers::Step;

use super::client::AppClient;
use crate::determinism::{Inputs, Moment, Occasion};

/// How much longer than `app.timeout` a step may take. Its watcher keeps to the timeout itself,
/// unless it is stopped.
const GRACE: Duration = Duration::from_secs(5);

/// Fires the timers that are due at `moment`, with its time and random numbers of their own.
pub(super) async fn fire(
    (client, inputs): (&AppClient, &mut Inputs),
    (moment, occasion): (&Moment, Occasion),
    step: Step,
    timeout: Duration,
) {
    // The rest of a start must not depend on when the first call comes. The call reports a failure.
    if inputs.agenda().stepped() == 0 && Box::pin(client.wait_until_loaded()).await.is_err() {
        return;
    }
    inputs.enter(&inputs.timers_before(moment), occasion);
    match tokio::time::timeout(timeout + GRACE, client.timers().step(step)).await {
        Ok(Ok(true)) => {}
        Ok(Ok(false)) => {
            if let Some(trouble) = inputs.agenda().trouble() {
                tracing::warn!("{trouble}");
            }
        }
        Err(_) => tracing::warn!("the app's process `byz-timers` does not reply; restart the app"),
        Ok(Err(error)) => tracing::warn!(
            %error,
            "cannot fire the app's timers, because its process `byz-timers` has ended; restart the \
             app, if that still runs"
        ),
    }
    inputs.leave();
}
