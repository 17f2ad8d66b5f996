//! Sends consecutive calls with nothing else between them.
//!
//! The app's work empties the processor's caches, so the executor's own work costs least when it is
//! done for many calls at once: all requests are prepared, then sent, and then the answers are built.
//! The app still gets a call only after it has responded to the one before.
//!
//! A replay prepares its calls too, but checks each response before the next call.

use std::collections::VecDeque;
use std::time::Duration;

use byzantine_base::message::response::{AppBody, Received};
use byzantine_consensus::limits::INLINE_BYTES;
use byzantine_consensus::{Execution, Place};
use byzantine_proof::RequestBase;
use tokio::time::Instant;

use super::caller::{CallResult, Caller, OrderedCall};
use super::instance::Instance;
use super::outgoing::Outgoing;
use super::output_marks::Work;
use super::stamp::{Stamp, ordinal};
use crate::determinism::{Moment, Occasion};

/// No further call begins in a pass that has lasted so long, so that progress is seen.
const PASS_TIME: Duration = Duration::from_millis(100);

/// Consecutive calls of one batch that are ready to be sent.
#[derive(Default)]
pub(crate) struct Prepared(VecDeque<PreparedCall>);

struct PreparedCall {
    /// Among the items of the batch.
    position: usize,
    place: Place,
    ordinal: u64,
    base: RequestBase,
    request: Outgoing,
    moment: Moment,
}

/// A call that the app was sent.
pub(crate) struct Sent {
    pub(crate) base: RequestBase,
    pub(crate) result: CallResult,
}

impl Prepared {
    /// Prepares the calls from `first` on, up to one that needs more than sending, and returns
    /// whether there is any.
    pub(crate) fn fill(&mut self, app: &mut Caller, batch: &Execution, first: usize) -> bool {
        while self.0.pop_front_if(|it| it.position < first).is_some() {}
        if self.0.is_empty() {
            let prepare = |position| {
                let item = &batch.items[position];
                let is_alone = app.concurrent(&batch.items[position..]) <= 1;
                let ordinal = ordinal(item).filter(|_| is_alone && !app.is_for_reader(item))?;
                PreparedCall::of(
                    app,
                    OrderedCall {
                        batch,
                        item,
                        ordinal,
                    },
                    position,
                )
            };
            self.0.extend((first..batch.items.len()).map_while(prepare));
        }
        !self.0.is_empty()
    }

    /// Sends the first call, and returns its ordinal too. `has_watcher` is what
    /// [`Caller::has_watcher`] has said of this instance.
    pub(crate) async fn send_next(
        &mut self,
        app: &mut Caller,
        occasion: Occasion,
        instance: &Instance,
        has_watcher: bool,
    ) -> Option<(u64, Sent)> {
        let call = self.0.pop_front()?;
        if has_watcher {
            Box::pin(app.wait_until_idle()).await;
        } else {
            app.client().wait_until_closed().await;
        }
        app.announce(call.moment, occasion);
        app.mark(Work::Call(call.place, occasion));
        let result = app.call(call.request, instance, call.ordinal).await;
        let base = call.base;
        Some((call.ordinal, Sent { base, result }))
    }

    /// Sends the calls in turn, until one has anything but a short response or `goes_on` is false for
    /// its ordinal. So only the last result can be a failure.
    pub(crate) async fn send(
        &mut self,
        app: &mut Caller,
        (batch, occasion): (&Execution, Occasion),
        instance: &Instance,
        mut goes_on: impl FnMut(u64) -> bool,
    ) -> Vec<Sent> {
        // A replay of earlier batches may have come after the preparation.
        app.client().use_rules_at(batch.sequence);
        let (started, has_watcher) = (Instant::now(), app.has_watcher());
        let mut sent = Vec::with_capacity(self.0.len());
        while let Some((ordinal, next)) = self.send_next(app, occasion, instance, has_watcher).await
        {
            let is_followed = next.result.as_ref().is_ok_and(is_short) && goes_on(ordinal);
            sent.push(next);
            if !is_followed || started.elapsed() >= PASS_TIME {
                break;
            }
        }
        sent
    }
}

impl PreparedCall {
    fn of(app: &mut Caller, call: OrderedCall<'_>, position: usize) -> Option<Self> {
        let OrderedCall {
            batch,
            item,
            ordinal,
        } = call;
        let rules = app.rules(item.place);
        Some(Self {
            position,
            place: item.place,
            ordinal,
            base: rules.responder.rules().check(&item.request).ok()?,
            request: app.request(batch, item, ordinal).ok()??,
            moment: Stamp::of_call(batch, item.place, ordinal).moment(app.inputs()),
        })
    }
}

/// Whether the answer will hold its content itself, so that nothing needs storing, and the head is short
/// enough to wait in memory beside a batch of others.
fn is_short(received: &Received) -> bool {
    let response = &received.response;
    received.spooled.is_none()
        && received.head_bytes() <= INLINE_BYTES
        && !response
            .headers
            .contains_key(http::header::CONTENT_ENCODING)
        && matches!(&response.body, AppBody::Whole(body) if body.len() <= INLINE_BYTES)
}
