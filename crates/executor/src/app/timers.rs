//! Fires the agreed timers of an app before a call or a stop.

use std::time::Duration;

use byzantine_base::runtime::app_timers::Step;
use byzantine_determinism::timers::Agenda;

use super::client::AppClient;
use super::failure::CallFailure;
use crate::determinism::{Inputs, Moment, Occasion};

/// How much longer than `app.timeout` a step may take. Its watcher keeps to the timeout itself,
/// unless it is stopped.
const GRACE: Duration = Duration::from_secs(5);

/// The shortest step between two calls of a batch, in milliseconds. An event loop, too, serves all the
/// connections that are ready before it looks at its timers. A step for each would cost a quarter of the throughput.
const SHORTEST_WITHIN_BATCH: u64 = 20;

/// Whether the clock steps before a call. The deadlines have no part in that: those of a runtime's own timers
/// differ between replicas.
pub(super) fn is_due(step: Step, agenda: Agenda, moment: &Moment) -> bool {
    let may_wait = step == Step::Call && moment.is_concurrent();
    let shortest = if may_wait { SHORTEST_WITHIN_BATCH } else { 1 };
    moment.millis().saturating_sub(agenda.stepped()) >= shortest
}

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
