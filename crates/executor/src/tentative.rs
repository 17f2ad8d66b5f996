//! Calls the app for a batch that is prepared, and holds the responses until that batch commits.
//!
//! A tentative call changes nothing that the executor knows or notes. When its batch commits, its
//! result takes the place of the first attempt, and everything else happens as usual.

use std::collections::BTreeMap;

use byzantine_base::message::response::{AppBody, Received, Spooled};
use byzantine_base::telemetry::Metrics;
use byzantine_consensus::limits::UNCERTIFIED_BYTES;
use byzantine_consensus::{Body, Execution, ExecutionItem, Held};
use byzantine_store::blobs::BlobStore;
use prometheus::IntCounter;
use tokio::sync::watch;

use super::Executor;
use super::app::caller::CallResult;
use super::app::failure::CallFailure;
use super::app::instance::Instance;
use super::app::stamp::ordinal;
use super::determinism::Occasion;

/// Results by ordinal, each with the instance that gave it.
type Results = BTreeMap<u64, (Instance, CallResult)>;

/// The executor's part in tentative execution.
pub(crate) struct Tentative {
    /// The newest batch that the core has offered.
    offers: watch::Receiver<Option<Execution>>,
    held: Option<Held<Results>>,
    /// The results of the committed batch that is being executed.
    released: Results,
    /// Calls that are counted neither as used nor as discarded yet.
    undecided: u64,
    used: IntCounter,
    discarded: IntCounter,
}

impl Tentative {
    /// Takes prepared batches from `offers`, and counts used and discarded calls in `metrics`.
    pub(super) fn new(offers: watch::Receiver<Option<Execution>>, metrics: &Metrics) -> Self {
        let [used, discarded] = metrics.tentative_executions();
        Self {
            offers,
            held: None,
            released: Results::new(),
            undecided: 0,
            used,
            discarded,
        }
    }

    /// Waits for an offer. Returns `None` at once without the feature, or after the driver's end.
    pub(super) async fn offered(this: Option<&mut Self>) -> Option<Execution> {
        let offers = &mut this?.offers;
        offers.changed().await.ok()?;
        offers.borrow_and_update().clone()
    }

    /// A batch has committed, and is executed next.
    pub(super) fn release(&mut self, committed: &Execution) {
        let held = self.held.take().and_then(|it| it.release(committed));
        self.released = held.unwrap_or_default();
    }

    pub(super) fn has_results(&self) -> bool {
        !self.released.is_empty()
    }

    /// The result of a call, unless the app has been replaced or a large response was removed since.
    pub(super) fn take(
        &mut self,
        instance: &Instance,
        ordinal: u64,
        blobs: &BlobStore,
    ) -> Option<CallResult> {
        let (called, result) = self.released.remove(&ordinal)?;
        let is_stored = match result.as_ref().map(|it| &it.spooled) {
            Ok(Some(Spooled::Content(Body::Blob(blob)))) => blobs.keep_again(blob),
            _ => true,
        };
        (called == *instance && is_stored).then(|| {
            self.undecided -= 1;
            self.used.inc();
            result
        })
    }

    /// Drops all results that have not been used.
    pub(super) fn discard(&mut self) {
        self.held = None;
        self.released.clear();
        self.discarded.inc_by(std::mem::take(&mut self.undecided));
    }
}

impl Executor {
    /// Rule 57: calls the app if it has executed exactly the batches before this one.
    pub(super) async fn execute_tentatively(&mut self, execution: Execution) {
        if !self.port.executions.is_empty() {
            // The driver sent those first, and they may precede the offer.
            if let Some(tentative) = &mut self.tentative {
                tentative.offers.mark_changed();
            }
            return;
        }
        let sequence = execution.sequence;
        let is_own = self.switching.roles.executes(sequence);
        let first = execution.items.iter().find_map(ordinal).filter(|_| is_own);
        let Some(instance) = first.and_then(|it| self.lifecycle.ready(sequence, it)) else {
            return;
        };
        let (results, calls) = self.call_tentatively(&execution, &instance).await;
        if let Some(tentative) = &mut self.tentative {
            tentative.discard();
            tentative.undecided = calls;
            tentative.held = Some(Held::new(execution, results));
        }
    }

    /// Calls the app until a batch commits, a call fails, or the responses take too much memory.
    /// Returns the results to hold, and the number of calls.
    async fn call_tentatively(
        &mut self,
        execution: &Execution,
        instance: &Instance,
    ) -> (Results, u64) {
        let (mut results, mut calls, mut bytes) = (Results::new(), 0, 0);
        let (mut rest, mut failed) = (&execution.items[..], false);
        while let Some(item) = rest.first()
            && self.port.executions.is_empty()
            && bytes < UNCERTIFIED_BYTES
            && !failed
        {
            let items;
            (items, rest) = rest.split_at(self.lifecycle.app.concurrent(rest).max(1));
            if !self.is_call(item) {
                continue;
            }
            let app = &self.lifecycle.app;
            let given = app.call_together(execution, items, instance, Occasion::New);
            for (number, result) in items.iter().filter_map(ordinal).zip(given.await) {
                calls += u64::from(result.is_some());
                failed |= !matches!(result, Some(Ok(_)));
                // Other failures are retried. A second timeout would hold up all later calls again.
                if let Some(result @ (Ok(_) | Err(CallFailure::TimedOut))) = result {
                    bytes = result.as_ref().map_or(0, size).saturating_add(bytes);
                    results.insert(number, (instance.clone(), result));
                }
            }
        }
        (results, calls)
    }

    /// Whether the item reaches the app once it has committed.
    fn is_call(&self, item: &ExecutionItem) -> bool {
        let rules = self.lifecycle.app.rules(item.place);
        ordinal(item).is_some() && rules.responder.admit(item.place, &item.request).is_ok()
    }
}

/// What a response takes of memory, or of the disk.
fn size(received: &Received) -> usize {
    let body = match (&received.spooled, &received.response.body) {
        (Some(Spooled::Content(body)), _) => usize::try_from(body.length()).unwrap_or(usize::MAX),
        (_, AppBody::Whole(body)) => body.len(),
        (_, AppBody::TooLarge) => 0,
    };
    body.saturating_add(received.head_bytes())
}
