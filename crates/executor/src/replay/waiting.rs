//! Waits for the late call, in a replay or outside one, unless a void call is what blocks the app.

use byzantine_base::config::StateKind;
use byzantine_consensus::ExecutionItem;
use byzantine_recovery::replay::Event;

use super::{Replay, Replayer};
use crate::app::caller::{CallResult, Caller, LateResult};
use crate::app::failure::{CallFailure, ReplayError};
use crate::app::instance::Instance;
use crate::app::probe::LONGEST_PAUSE;

/// How the wait for the late call ended.
pub(crate) enum Waited {
    Finished(Box<LateResult>),
    /// This instance must be restarted. Nothing counts as skipped or failed: the late call may be
    /// innocent, and a `Durable` app may have stored it.
    BlockedByVoid(Instance),
}

impl Replayer {
    /// Waits for the late call, if there is one, and calls `still_blocked` from time to time.
    /// Later replays skip the calls that are abandoned.
    pub(crate) async fn finish_late_call(
        &mut self,
        app: &mut Caller,
        still_blocked: impl Fn(),
    ) -> Option<Waited> {
        let ((instance, calls), kind) = (app.blocking_calls()?, app.kind());
        let mut finishing = Box::pin(app.finish_late_call());
        let late = loop {
            if let Ok(late) = tokio::time::timeout(LONGEST_PAUSE, &mut finishing).await {
                break late?;
            }
            still_blocked();
            if self.is_blocked_by_void(kind, &calls).await {
                tracing::warn!(?calls, "a void request blocks the app");
                drop(finishing);
                app.forget_blocking_calls();
                self.observe(Event::Stopped);
                return Some(Waited::BlockedByVoid(instance));
            }
        };
        for ordinal in &late.abandoned {
            self.observe(Event::Abandoned(*ordinal));
        }
        Some(Waited::Finished(Box::new(late)))
    }

    /// Rule 61: whether one of the calls that block the app is void. If the log cannot be read,
    /// they have their usual limit.
    pub(crate) async fn is_blocked_by_void(&mut self, kind: StateKind, calls: &[u64]) -> bool {
        kind != StateKind::None && self.has_void(calls).await.unwrap_or(false)
    }

    /// Waits for a replayed call that exceeds `app.timeout`.
    pub(super) async fn wait_for(
        &mut self,
        replay: &mut Replay<'_>,
        item: &ExecutionItem,
    ) -> Result<CallResult, ReplayError> {
        let limit = humantime::format_duration(replay.app.late_timeout());
        replay.health.rebuilding(format!(
            "The replay is waiting for request {}.{}, which exceeds app.timeout. It is \
             skipped if it takes longer than {limit}.",
            item.place.sequence, item.place.index
        ));
        match self.finish_late_call(replay.app, || {}).await {
            Some(Waited::Finished(late)) => Ok(late.result),
            Some(Waited::BlockedByVoid(_)) => Err(CallFailure::Hung.into()),
            None => Ok(Err(CallFailure::Late)),
        }
    }
}
