//! Sends a batch's declared reads to the readers, and maintains the readers between batches.

use byzantine_base::error::SidecarError;
use byzantine_consensus::{Execution, ExecutionItem, Outcome};

use super::{ReaderParts, Readers, Reads};
use crate::Executor;
use crate::app::stamp::ordinal;
use crate::determinism::Occasion;

/// The most reads whose outcomes are recorded together. Large response bodies are in the blob store
/// by then, not in memory.
const MAX_READS: usize = 64;

impl Executor {
    /// Lets readers run the declared reads. Call this after `following` and `with_restart_points`.
    pub fn with_readers(mut self, parts: Option<ReaderParts<'_>>) -> Result<Self, SidecarError> {
        if let Some(parts) = parts {
            self.app.leave_to_readers(parts.settings.paths.clone());
            self.lifecycle.set_readers(Readers::open(parts, &self.app)?);
        }
        Ok(self)
    }

    /// Runs the leading `items` that are meant for readers, up to the next restart point.
    pub(crate) async fn perform_on_readers(
        &mut self,
        batch: &Execution,
        items: &[ExecutionItem],
    ) -> Vec<Outcome> {
        self.review_readers().await;
        let first = ordinal(&items[0]).unwrap_or_default();
        if self
            .lifecycle
            .bring_to(&mut self.app, first)
            .await
            .is_none()
        {
            return vec![None];
        }
        let last = self.lifecycle.last_call_before_restart().max(first);
        let is_next = |it: &&ExecutionItem| self.app.is_for_reader(it) && ordinal(it) <= Some(last);
        let items = &items[..items.iter().take(MAX_READS).take_while(is_next).count()];
        // A replica that is behind the certified batches has no use for the responses.
        let is_settled = Occasion::of(batch, &*self.history) == Occasion::Replay
            || self.history.last_certified() >= batch.sequence;
        let mut outcomes = vec![None; items.len()];
        if let Some(readers) = self.lifecycle.readers().filter(|_| !is_settled) {
            self.app.wait_until_idle().await;
            let interposer = &*self.interposer;
            let reads = Reads {
                batch,
                items,
                interposer,
                blobs: &self.blobs,
                disk: &self.disk,
            };
            outcomes = readers.serve(&self.app, reads).await;
        }
        for call in items.iter().filter_map(ordinal) {
            self.lifecycle.skip(call);
        }
        outcomes
    }

    /// Starts or replaces readers while the executor is idle, so that they are ready for the next
    /// read.
    pub(crate) async fn tend_readers(&mut self) {
        self.review_readers().await;
        if self.lifecycle.readers().is_some()
            && self.port.executions.is_empty()
            && self.lifecycle.up_to_date(&self.app).is_some()
            && let Some(readers) = self.lifecycle.readers()
        {
            readers.tend(&self.app).await;
        }
    }

    async fn review_readers(&mut self) {
        if let Some(readers) = self.lifecycle.readers()
            && let Some(sequence) = readers.review().await
            && !self.lifecycle.differences().is_active()
        {
            self.lifecycle.diverged(&mut self.app, sequence).await;
        }
    }
}
