//! Rule 98: votes at the relay on the app's outcalls, and submits their records.

use std::sync::Arc;

use byzantine_base::message::outcall::OutcallRequest;
use byzantine_base::runtime::tasks::run_blocking;
use byzantine_consensus::Permit;
use byzantine_relay::{RelayClient, Unrecorded};
use byzantine_status::OutcallOutcome;
use byzantine_store::blobs::BlobStore;
use byzantine_submission::outcalls::OutcallExchange;

/// A member of one configuration.
pub(super) struct OutcallVoter {
    pub(super) exchange: Arc<OutcallExchange>,
    pub(super) relay: RelayClient,
    pub(super) blobs: Arc<BlobStore>,
}

impl OutcallVoter {
    pub(super) async fn run(self) {
        loop {
            let (permit, request) = self.exchange.next_vote().await;
            let outcall = permit.outcall();
            tokio::select! {
                () = self.vote(permit, &request) => {}
                () = self.exchange.until_decided(outcall) => {}
            }
        }
    }

    async fn vote(&self, permit: Permit, request: &OutcallRequest) {
        let (outcall, upstream) = (permit.outcall(), request.upstream.as_str());
        let (record, body) = match self.relay.vote(permit, request).await {
            Ok(recorded) => recorded,
            Err(error) => {
                tracing::warn!(upstream, %error, "the relay returned no record of an outcall");
                let why = match error {
                    Unrecorded::NoQuorum => OutcallOutcome::NoQuorum,
                    _ => OutcallOutcome::NoRelay,
                };
                return self.exchange.give_up(outcall, why);
            }
        };
        if let Some(blob) = record.body.blob() {
            let blobs = Arc::clone(&self.blobs);
            if let Err(error) = run_blocking(move || blobs.keep(&blob, &body)).await {
                // Another voter may still submit it.
                tracing::error!(upstream, %error, "cannot store the response to an outcall; free disk space");
                return;
            }
        }
        self.exchange.submit(record);
    }
}
