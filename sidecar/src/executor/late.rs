//! Calls that take longer than `app.timeout`.
//!
//! Their answer is lost here, and nothing else: the app goes on with them, and the next call is
//! sent once it is done, so that its state is known all the time.

use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use http_body_util::Full;
use tokio::task::JoinHandle;

use super::Executor;
use super::failure::CallFailure;
use super::instance::Instance;
use crate::config::StateKind;
use crate::message::request::is_safe;
use crate::message::response::AppResponse;

/// How long an app may take for one call before its state counts as unknown, and so how long one
/// call can keep all others waiting. Rather long: that an app is rebuilt costs everybody more.
pub const LATE_TIMEOUT: Duration = Duration::from_mins(5);

/// Before an app that is busy is asked again whether it answers others.
const PAUSE: Duration = Duration::from_secs(1);

type Answer = Result<AppResponse, CallFailure>;

/// The one call that the app still works on.
pub(super) struct LateCall {
    instance: Instance,
    ordinal: u64,
    /// Whether the app's state is the same with and without it.
    harmless: bool,
    answer: JoinHandle<Answer>,
}

impl Drop for LateCall {
    fn drop(&mut self) {
        self.answer.abort();
    }
}

impl Executor {
    /// Sends a call. One that takes longer than `app.timeout` goes on as the late one.
    pub(super) async fn call(
        &mut self,
        request: http::Request<Full<Bytes>>,
        instance: &Instance,
        ordinal: u64,
    ) -> Answer {
        let harmless = self.is_harmless(request.method());
        let (client, instances) = (Arc::clone(&self.client), Arc::clone(&self.instances));
        let (sent_to, late_timeout) = (instance.clone(), self.late_timeout);
        let exchange = async move {
            client
                .call(request, (&instances, &sent_to), late_timeout)
                .await
        };
        let (mut exchange, started) = (Box::pin(exchange), Instant::now());
        let answer = tokio::time::timeout(self.app.timeout, &mut exchange).await;
        (self.observer)(started.elapsed());
        answer.unwrap_or_else(|_| {
            self.late = Some(LateCall {
                instance: instance.clone(),
                ordinal,
                harmless,
                answer: tokio::spawn(exchange),
            });
            Err(CallFailure::Late)
        })
    }

    fn is_harmless(&self, method: &http::Method) -> bool {
        self.app.state.kind == StateKind::None || is_safe(method.as_str())
    }

    /// Waits until the late call is done, if there is one, and notes what that says of the app.
    pub(super) async fn settle_late_call(&mut self) {
        let Some(late) = &self.late else { return };
        let (instance, ordinal) = (late.instance.clone(), late.ordinal);
        match self.late_call_done().await {
            Ok(_) => self.skip(ordinal),
            Err(failure) if failure.is_final() => self.skip(ordinal),
            Err(failure) => {
                tracing::warn!(ordinal, %failure, "the app is not done with a late call");
                let harmless = matches!(failure, CallFailure::Late);
                self.doubt(instance, ordinal, harmless, &failure).await;
            }
        }
    }

    /// Whether the app still works on a late call that cannot be left behind yet.
    pub(super) async fn works_on_late_call(&self) -> bool {
        match &self.late {
            Some(late) if !late.answer.is_finished() => {
                !late.harmless || self.check_health().await.is_err()
            }
            _ => false,
        }
    }

    /// Waits until the app is done with its late call. One that changes nothing is left behind as
    /// soon as the app answers others: it may be a stream without an end.
    pub(super) async fn late_call_done(&mut self) -> Answer {
        let Some(mut late) = self.late.take() else {
            return Err(CallFailure::Late);
        };
        let answer = tokio::select! {
            answer = &mut late.answer => answer.unwrap_or(Err(CallFailure::TimedOut)),
            () = self.answers_others(), if late.harmless => Err(CallFailure::Late),
        };
        match answer {
            // Without probes it is left behind at once and may well finish. What it does to the
            // app's random numbers or state must happen in a replay too.
            Err(CallFailure::Late) if !self.sends_probes() => {}
            Err(CallFailure::Late | CallFailure::TimedOut) => self.leave_out(late.ordinal),
            _ => {}
        }
        answer
    }

    /// Resolves once the app answers its health path; one that runs one request after the other
    /// does so when the late one is done.
    async fn answers_others(&self) {
        while self.check_health().await.is_err() {
            tokio::time::sleep(PAUSE).await;
        }
    }
}
