//! Where the outcomes of outcalls are looked up: in a replica's log, or among an auditor's records.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use byzantine_base::message::outcall::OutcallRequest;
use byzantine_base::runtime::tasks::run_blocking;
use byzantine_consensus::{Body, Outcall, OutcallVote, Request};
use byzantine_proof::Digest;
use byzantine_status::OutcallOutcome;
use byzantine_store::blobs::BlobStore;
use byzantine_store::ledger::{History, LedgerError};
use byzantine_submission::outcalls::{Known, OutcallExchange};
use tokio::time::Instant;

/// How often an outcome is looked for without news. A state transfer extends the ledger by itself, and a
/// damaged body is fetched again.
const INTERVAL: Duration = Duration::from_millis(250);

#[derive(Clone)]
pub(crate) struct OutcallLog {
    pub(crate) records: Records,
    pub(crate) blobs: Arc<BlobStore>,
}

#[derive(Clone)]
pub(crate) enum Records {
    Replica(Arc<OutcallExchange>, Arc<dyn History>),
    /// All records of the request.
    Given(Arc<[Request]>),
}

/// The outcome cannot be known here, such as after a snapshot has taken the place of its batch.
pub(super) struct Lost;

/// The digest of the bytes that were sent, and the record's body. `None` if there is no record.
type Outcome = Option<(Digest, Bytes)>;

impl OutcallLog {
    /// Waits for the outcome. If that is not known at once, it calls `undecided`, and gives the outcall
    /// up at `deadline`. Rule 100: only the log decides, so it still waits after that.
    pub(super) async fn outcome(
        &self,
        outcall: Outcall,
        deadline: Instant,
        undecided: impl FnOnce(),
    ) -> Result<Outcome, Lost> {
        let (exchange, history) = match &self.records {
            Records::Replica(exchange, history) => (exchange, history),
            Records::Given(records) => {
                return self.read(outcall, records).await.ok_or(Lost);
            }
        };
        let (mut changed, mut undecided) = (exchange.subscribe(), Some(undecided));
        loop {
            if let Some(records) = decided(exchange, history, outcall).await?
                && let Some(outcome) = self.read(outcall, &records).await
            {
                return Ok(outcome);
            }
            if let Some(undecided) = undecided.take() {
                undecided();
            }
            if Instant::now() >= deadline {
                exchange.give_up(outcall, OutcallOutcome::Overdue);
            }
            let _ = tokio::time::timeout(INTERVAL, changed.changed()).await;
        }
    }

    /// Has the bytes of an outcall voted for.
    pub(super) fn ask(&self, outcall: Outcall, request: Arc<OutcallRequest>) {
        if let Records::Replica(exchange, _) = &self.records {
            exchange.ask(outcall, request);
        }
    }

    /// Why an outcall has no record, as far as this replica knows.
    pub(super) fn why_none(&self, outcall: Outcall) -> OutcallOutcome {
        let own = match &self.records {
            Records::Replica(exchange, _) => exchange.given_up(outcall),
            Records::Given(_) => None,
        };
        own.unwrap_or(OutcallOutcome::Overdue)
    }

    /// `None` if the record's body cannot be read.
    async fn read(&self, outcall: Outcall, requests: &[Request]) -> Option<Outcome> {
        let mut claims = requests
            .iter()
            .filter_map(|it| OutcallVote::claimed_by(it).zip(Some(it)));
        let Some((vote, record)) = claims.find(|it| it.0.outcall == outcall) else {
            return Some(None);
        };
        let body = match &record.body {
            Body::Inline(bytes) => bytes.clone(),
            Body::Blob(blob) => {
                let (blobs, blob) = (Arc::clone(&self.blobs), *blob);
                run_blocking(move || blobs.read(&blob)).await.ok()?
            }
        };
        Some(Some((vote.request, body)))
    }
}

/// The calls at the sequence that decides an outcall, once that has committed.
async fn decided(
    exchange: &OutcallExchange,
    history: &Arc<dyn History>,
    outcall: Outcall,
) -> Result<Option<Vec<Request>>, Lost> {
    let sequence = outcall.sequence();
    // In this order: a record is in the ledger before it leaves the exchange.
    let known = match exchange.known(sequence) {
        Known::Record(record) => return Ok(Some(vec![record])),
        Known::Committed => Some(Vec::new()),
        Known::Nothing => None,
    };
    if sequence > history.last_certified() {
        return Ok(known);
    }
    let history = Arc::clone(history);
    match run_blocking(move || history.calls_from(sequence, 1)).await {
        Ok(batches) => {
            let batches = batches.into_iter().filter(|it| it.sequence == sequence);
            Ok(Some(
                batches
                    .flat_map(|it| it.items)
                    .map(|it| it.request)
                    .collect(),
            ))
        }
        Err(error) => {
            if !matches!(error, LedgerError::Pruned { .. }) {
                tracing::error!(%error, "cannot read the record of an outcall; check the disk");
            }
            Err(Lost)
        }
    }
}
