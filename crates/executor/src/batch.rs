//! Runs the items of one committed batch, and notes their outcomes.

use std::io;

use byzantine_base::config::StateKind;
use byzantine_base::message::request::is_safe;
use byzantine_consensus::{Answer, Execution, ExecutionItem, Judgement, Outcome};
use byzantine_proof::{RequestBase, ResponseLeaf};
use byzantine_recovery::differences::Event;
use byzantine_recovery::replay::MAX_ATTEMPTS;
use byzantine_store::disk_space::when_it_fits;
use tokio::time::Instant;

use super::Executor;
use super::app::caller::{CallResult, OrderedCall, interposed};
use super::app::failure::CallFailure;
use super::app::instance::Instance;
use super::app::pass::{Prepared, Sent};
use super::app::stamp::ordinal;
use super::contents::{set_apart, set_read_apart};
use super::determinism::Occasion;
use super::outcome_log::OutcomeLog;
use super::readers::Reads;
use super::replay::check::{is_failure, is_write};
use super::tentative::Tentative;

/// The most reads whose outcomes are recorded together. Large response bodies are in the blob store
/// by then, not in memory.
const MAX_READS: usize = 64;

/// The result of sending a call to an instance.
type Attempt = (Instance, CallResult);

impl Executor {
    /// One outcome per item, in order; those of a pass are noted before the next call is sent, and
    /// what a killed process had noted is not asked for again.
    pub(super) async fn execute(
        &mut self,
        execution: Execution,
        log: &mut OutcomeLog,
    ) -> io::Result<Vec<Outcome>> {
        if self.port.diverged.has_changed().unwrap_or(false) {
            self.note_divergence().await;
        }
        self.disk.until_call_fits().await;
        let (mut measured, mut was_large) = (Instant::now(), false);
        let noted = log.begin(execution.sequence, self.history.last_certified())?;
        let mut outcomes = self.resumed(&execution, noted);
        if let Some(tentative) = &mut self.tentative {
            tentative.release(&execution);
        }
        let (mut prepared, mut failed) = (Prepared::default(), None);
        while let Some(item) = execution.items.get(outcomes.len()) {
            if std::mem::take(&mut was_large) || measured.elapsed() >= self.disk.call_interval() {
                self.disk.until_call_fits().await;
                measured = Instant::now();
            }
            self.sync_if_durable(log)?;
            let (first, rest) = (outcomes.len(), &execution.items[outcomes.len()..]);
            let is_for_reader = self.lifecycle.app.is_for_reader(item);
            if !is_for_reader {
                self.lifecycle.before_write().await;
            }
            let together = self.lifecycle.app.concurrent(rest);
            let has_results = self.tentative.as_ref().is_some_and(Tentative::has_results);
            let next = if failed.is_some() || has_results {
                vec![self.perform(&execution, item, failed.take()).await]
            } else if is_for_reader {
                self.perform_on_readers(&execution, rest).await
            } else if together > 1 {
                self.perform_together(&execution, &rest[..together]).await
            } else if prepared.fill(&mut self.lifecycle.app, &execution, first) {
                let next;
                (next, failed) = self.perform_pass(&execution, first, &mut prepared).await;
                next
            } else {
                vec![self.perform(&execution, item, None).await]
            };
            let mut has_write = false;
            for (outcome, item) in next.into_iter().zip(rest) {
                let is_read = is_safe(&item.request.method);
                let outcome = set_apart(&self.blobs, &self.disk, outcome, is_read).await?;
                // A large content is not in its answer.
                was_large |= outcome.as_ref().is_none_or(|it| it.content.is_empty());
                has_write |= !is_read;
                outcomes.push(outcome);
            }
            when_it_fits(|| log.note(&outcomes[first..])).await?;
            (self.lifecycle).note_given(&execution, first, &outcomes[first..]);
            if has_write {
                log.require_sync();
            }
        }
        if let Some(tentative) = &mut self.tentative {
            tentative.discard();
        }
        Ok(outcomes)
    }

    /// A durable app forgets its last response with the next call.
    fn sync_if_durable(&self, log: &mut OutcomeLog) -> io::Result<()> {
        let certified = self.history.last_certified();
        if self.lifecycle.app.kind() == StateKind::Durable && log.needs_sync(certified) {
            self.blobs.sync()?;
            log.sync(certified)?;
        }
        Ok(())
    }

    /// What a killed process had noted for a batch. An answer is lost if its long content is, or if
    /// it is another item's: a batch that was certified meanwhile comes with its calls alone.
    fn resumed(&mut self, execution: &Execution, noted: Vec<Outcome>) -> Vec<Outcome> {
        let usable = |answer: &Answer, item: &ExecutionItem| {
            let leaf = ResponseLeaf::parse(&String::from_utf8_lossy(&answer.leaf));
            leaf.is_ok_and(|leaf| leaf.index == item.place.index)
                && answer
                    .blob()
                    .is_none_or(|blob| self.blobs.keep_again(&blob))
        };
        let outcomes = noted.into_iter().zip(&execution.items);
        let checked = outcomes.map(|(outcome, item)| match outcome {
            Some(answer) if !usable(&answer, item) => None,
            outcome => outcome,
        });
        let outcomes: Vec<_> = checked.collect();
        // Rule 91: a response from before the restart becomes a vote too.
        let mut items = execution.items[..outcomes.len()].iter().rev();
        if let Some(call) = items.find_map(ordinal) {
            self.lifecycle.differences().tell(Event::Voted(call));
        }
        self.lifecycle.note_given(execution, 0, &outcomes);
        outcomes
    }

    /// Runs prepared calls, from the item at `first` on. Returns their outcomes, and the attempt at
    /// the next item if that has failed.
    async fn perform_pass(
        &mut self,
        execution: &Execution,
        first: usize,
        prepared: &mut Prepared,
    ) -> (Vec<Outcome>, Option<Attempt>) {
        let number = |position: usize| ordinal(&execution.items[position]).unwrap_or_default();
        let Some(instance) = self.lifecycle.bring_to(number(first)).await else {
            return (vec![None], None);
        };
        let last = self.lifecycle.last_unnoted_call();
        let (disk, mut measured) = (&self.disk, Instant::now());
        let goes_on = |ordinal| {
            let is_due = measured.elapsed() >= disk.call_interval();
            if is_due {
                measured = Instant::now();
            }
            ordinal < last && (!is_due || disk.fits_call())
        };
        let batch = (execution, Occasion::of(execution, &*self.history));
        let sent = prepared
            .send(&mut self.lifecycle.app, batch, &instance, goes_on)
            .await;
        let mut outcomes = Vec::with_capacity(sent.len());
        for (position, Sent { base, result }) in (first..).zip(sent) {
            if result.is_err() {
                return (outcomes, Some((instance, result)));
            }
            let item = &execution.items[position];
            let concluded = self.conclude(item, &base, instance.clone(), number(position), result);
            outcomes.push(concluded.await.flatten());
        }
        (outcomes, None)
    }

    /// Runs one item, of which the first attempt may have been `made`.
    async fn perform(
        &mut self,
        execution: &Execution,
        item: &ExecutionItem,
        mut made: Option<Attempt>,
    ) -> Outcome {
        let place = item.place;
        let responder = &self.lifecycle.app.rules(place).responder;
        let ordinal = match item.judgement {
            Judgement::Call(ordinal) => ordinal,
            Judgement::Reused(sequence, index) => {
                return Some(responder.reused(place, &item.request, (sequence, index)));
            }
            Judgement::Late => return Some(responder.late(place, &item.request)),
        };
        let base = match responder.admit(place, &item.request) {
            Ok(base) => base,
            Err(answer) => {
                self.lifecycle.skip(ordinal);
                return Some(*answer);
            }
        };
        let (mut attempts, occasion) = (0, Occasion::of(execution, &*self.history));
        while attempts < MAX_ATTEMPTS {
            let (instance, held) = if let Some((instance, result)) = made.take() {
                (instance, Some(result))
            } else {
                let instance = self.lifecycle.bring_to(ordinal).await?;
                let tentative = self.tentative.as_mut();
                let held = tentative.and_then(|it| it.take(&instance, ordinal, &self.blobs));
                (instance, held)
            };
            let call = OrderedCall {
                batch: execution,
                item,
                ordinal,
            };
            let (app, health) = self.lifecycle.app_and_health();
            let result = if let Some(result) = held {
                result
            } else {
                match app.begin_when_readable(call, occasion, health).await {
                    Ok(Some(request)) => app.call(request, &instance, ordinal).await,
                    Ok(None) => break,
                    // The call is not skipped: the app lacks it until a replay or a snapshot has it.
                    Err(_) if self.history.last_certified() >= execution.sequence => return None,
                    Err(_) => continue,
                }
            };
            // Only an app that is rebuilt by replay may not be sent a call again. For the others a
            // second attempt tells a handler that throws from a connection that was closing.
            let repeatable = !self.lifecycle.app.kind().is_replayed() && attempts == 0;
            if repeatable && self.may_be_accident(&result) {
                self.lifecycle.forget_state();
                attempts += 1;
                continue;
            }
            let result = self.lifecycle.unless_unfinished(result).await;
            let counts = !result.as_ref().is_err_and(CallFailure::is_blameless);
            match self.conclude(item, &base, instance, ordinal, result).await {
                Some(outcome) => return outcome,
                None => attempts += usize::from(counts && self.lifecycle.is_in_doubt()),
            }
        }
        self.lifecycle.abandon(ordinal);
        None
    }

    /// Whether the connection of the last call, and not its handler, may have caused this result.
    const fn may_be_accident(&self, result: &CallResult) -> bool {
        match result {
            Err(CallFailure::Dropped) => true,
            Err(CallFailure::Unreadable(_)) => self.lifecycle.app.has_failed_on_reuse(),
            _ => false,
        }
    }

    /// What a call's result means; `None` when it is to be sent again.
    async fn conclude(
        &mut self,
        item: &ExecutionItem,
        base: &RequestBase,
        instance: Instance,
        ordinal: u64,
        result: CallResult,
    ) -> Option<Outcome> {
        let result = result.map(|it| interposed(it, &*self.interposer));
        if let Some(drift) = self.lifecycle.app.drift_of(ordinal) {
            self.telemetry
                .note_drift(item.place.sequence.0, item.place.index, drift);
        }
        match self.lifecycle.app.answer(item, base, ordinal, result) {
            Ok(answer) => {
                if self.lifecycle.app.kind() == StateKind::Durable
                    && is_write(item)
                    && is_failure(&answer)
                {
                    self.lifecycle.note_failed_write(ordinal);
                }
                self.lifecycle.set_applied(instance, ordinal);
                Some(Some(answer))
            }
            Err(failure) => {
                tracing::warn!(ordinal, %failure, "a call to the app failed");
                if failure.is_lost_answer() || matches!(failure, CallFailure::Unstored(_)) {
                    self.lifecycle.set_applied(instance, ordinal);
                    return Some(None);
                }
                if matches!(failure, CallFailure::Late) {
                    self.lifecycle.note_late_call();
                    return Some(None);
                }
                let safe = is_safe(&item.request.method);
                self.lifecycle
                    .call_failed(instance, ordinal, safe, &failure)
                    .await;
                // A stateless app can neither undo a write, nor recognize a second attempt.
                let is_final = !safe && self.lifecycle.app.kind() == StateKind::None;
                let is_lost = (is_final && failure.needs_rebuild())
                    || matches!(failure, CallFailure::TimedOut);
                is_lost.then_some(None)
            }
        }
    }

    /// Runs consecutive safe items at once; those that fail are then run one by one.
    async fn perform_together(
        &mut self,
        execution: &Execution,
        items: &[ExecutionItem],
    ) -> Vec<Outcome> {
        let first = items.iter().find_map(ordinal).unwrap_or_default();
        let Some(instance) = self.lifecycle.bring_to(first).await else {
            return vec![None; items.len()];
        };
        let occasion = Occasion::of(execution, &*self.history);
        let app = &self.lifecycle.app;
        let results = app
            .call_together(execution, items, &instance, occasion)
            .await;
        let mut outcomes = Vec::with_capacity(items.len());
        for (item, result) in items.iter().zip(results) {
            let number = ordinal(item).unwrap_or_default();
            let rules = self.lifecycle.app.rules(item.place);
            let base = rules.responder.admit(item.place, &item.request);
            let concluded = match (result, base) {
                // An earlier read may have ended that instance, and caused a rebuild.
                (Some(result), Ok(base)) if self.lifecycle.runs(&instance) => {
                    self.conclude(item, &base, instance.clone(), number, result)
                        .await
                }
                _ => None,
            };
            let outcome = match concluded {
                Some(outcome) => outcome,
                None => self.perform(execution, item, None).await,
            };
            outcomes.push(set_read_apart(&self.blobs, &self.disk, outcome).await);
        }
        outcomes
    }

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
