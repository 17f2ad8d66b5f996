//! Sends a batch's declared reads to the readers, and maintains the readers between batches.

use byzantine_consensus::{Execution, ExecutionItem, Outcome};

use super::Reads;
use crate::Executor;
use crate::app::stamp::ordinal;
use crate::determinism::Occasion;

/// The most reads whose outcomes are recorded together. Large response bodies are in the blob store
/// by then, not in memory.
const MAX_READS: usize = 64;

impl Executor {
    /// Runs the leading `items` that are meant for readers, up to the next restart point.
    pub(crate) async fn perform_on_readers(
        &mut self,
        batch: &Execution,
        items: &[ExecutionItem],
    ) -> Vec<Outcome> {
        self.review_readers().await;
        let first = ordinal(&items[0]).unwrap_or_default();
        if self.lifecycle.bring_to(first).await.is_none() {
            return vec![None];
        }
        let last = self.lifecycle.last_call_before_restart().max(first);
        let is_next =
            |it: &&ExecutionItem| self.lifecycle.app.is_for_reader(it) && ordinal(it) <= Some(last);
        let items = &items[..items.iter().take(MAX_READS).take_while(is_next).count()];
        // A replica that is behind the certified batches has no use for the responses.
        let is_settled = Occasion::of(batch, &*self.history) == Occasion::Replay
            || self.history.last_certified() >= batch.sequence;
        let mut outcomes = vec![None; items.len()];
        if let Some((readers, main)) = self.lifecycle.readers().filter(|_| !is_settled) {
            main.wait_until_idle().await;
            let interposer = &*self.interposer;
            let reads = Reads {
                batch,
                items,
                interposer,
                blobs: &self.blobs,
                disk: &self.disk,
            };
            outcomes = readers.serve(main, reads).await;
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
            && self.lifecycle.up_to_date().is_some()
            && let Some((readers, main)) = self.lifecycle.readers()
        {
            readers.tend(main).await;
        }
    }

    async fn review_readers(&mut self) {
        if let Some((readers, _)) = self.lifecycle.readers()
            && let Some(sequence) = readers.review().await
            && !self.lifecycle.differences().is_active()
        {
            self.lifecycle.diverged(sequence).await;
        }
    }
}
