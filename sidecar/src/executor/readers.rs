//! Runs the reads of a `Directory` app on extra processes that see its files read-only.
//!
//! A reader starts and serves only within a call of this module, which returns when all are quiet
//! again. So none holds a lock on the app's files, or reads them, while the main process writes.

mod blame;
mod freshness;
mod process;

use std::collections::VecDeque;
use std::path::PathBuf;
use std::sync::{Arc, Mutex};
use std::time::Instant;

use byzantine_consensus::{Answer, Execution, ExecutionItem, Outcome, Sequence};
use futures_util::future::join_all;
use tokio::sync::watch;

use super::app::caller::Caller;
use super::app::stamp::summary;
use crate::error::SidecarError;
use crate::runtime::interposer::Interposer;
use crate::runtime::tasks::{lock, run_blocking};
use crate::storage::directory_snapshots::{DirectorySnapshots, Topic, Transactions};
use crate::telemetry::Telemetry;
use blame::{Blame, Remedy};
use freshness::Freshness;
use process::{Process, Served, Urgency};

/// How often a read is sent at most.
const MAX_ATTEMPTS: usize = 3;

const OUTVOTED: &str = "This replica's readers are still outvoted after they were replaced, so their \
    responses may depend on their memory. Next: see the differences in `byz status`, and remove the cache \
    or the random numbers that the app keeps in memory, or exclude that path in readOnlyPaths.";

/// The readers of one replica.
pub(crate) struct Readers {
    processes: Vec<Process>,
    freshness: Freshness,
    outvoted: watch::Receiver<Option<Sequence>>,
    /// The last batch of which a reader has served a call.
    served: Sequence,
    blame: Blame,
    transactions: Arc<Mutex<Transactions>>,
    /// Whether one has started or served since the main process's last call.
    has_run: bool,
    store: Arc<DirectorySnapshots>,
    telemetry: Arc<Telemetry>,
}

/// What the readers work with, besides the main process's settings.
pub(crate) struct ReaderParts<'a> {
    pub(crate) settings: &'a byzantine_config::Readers,
    pub(crate) outvoted: watch::Receiver<Option<Sequence>>,
    /// The directories of the app's state.
    pub(crate) roots: Vec<PathBuf>,
    /// Shows their warnings.
    pub(crate) store: Arc<DirectorySnapshots>,
    pub(crate) telemetry: Arc<Telemetry>,
}

/// Consecutive calls for readers.
#[derive(Clone, Copy)]
pub(super) struct Reads<'a> {
    pub(super) batch: &'a Execution,
    pub(super) items: &'a [ExecutionItem],
    pub(super) interposer: &'a dyn Interposer,
}

impl Readers {
    /// Listens for their supervisors, and lays out what they start with.
    pub(super) fn open(parts: ReaderParts<'_>, main: &Caller) -> Result<Self, SidecarError> {
        let open = |it| Process::open(it, main, Arc::clone(&parts.telemetry));
        let processes = parts.settings.processes.iter().map(open);
        Ok(Self {
            processes: processes.collect::<Result<_, _>>()?,
            freshness: Freshness::default(),
            outvoted: parts.outvoted,
            served: Sequence(0),
            blame: Blame::default(),
            transactions: Arc::new(Mutex::new(Transactions::below(parts.roots))),
            has_run: false,
            store: parts.store,
            telemetry: parts.telemetry,
        })
    }

    /// Ends all of them, before the main process stops or its files are replaced.
    pub(super) async fn stop(&mut self) {
        self.freshness.forget();
        join_all(self.processes.iter_mut().map(Process::kill)).await;
        self.telemetry.metrics().readers_ready.set(0);
    }

    /// Fails if none of a new version's readers starts.
    pub(super) async fn prove(&mut self, main: &Caller) -> Result<(), String> {
        for _ in 0..MAX_ATTEMPTS {
            self.start(main, Urgency::Trial).await;
            if self.ready() > 0 {
                return Ok(());
            }
        }
        Err(self.start_trouble().unwrap_or_default())
    }

    /// While no call waits: starts those that are not running, and prepares a check if one is due.
    pub(super) async fn tend(&mut self, main: &Caller) {
        if let [_, .., newest] = &mut self.processes[..]
            && self.freshness.begins_check(Instant::now())
        {
            newest.kill().await;
        }
        self.start(main, Urgency::Spare).await;
    }

    /// The main process is about to get a call. A read whose write was refused may have left its
    /// transaction open: its lock would fail that call, as in no replay, or its view would outlast it.
    pub(super) async fn before_write(&mut self) {
        self.freshness.note_write();
        if !std::mem::take(&mut self.has_run) {
            return;
        }
        let transactions = Arc::clone(&self.transactions);
        if run_blocking(move || lock(&transactions).are_open()).await {
            tracing::warn!(
                "a database has an open transaction between calls, so the readers are replaced; \
                 make the app end each transaction, also after an error"
            );
            self.stop().await;
        }
    }

    /// Acts on an outvoted response. Returns its batch if the app is to be rebuilt.
    pub(super) async fn review(&mut self) -> Option<Sequence> {
        self.outvoted.has_changed().ok().filter(|it| *it)?;
        let sequence = (*self.outvoted.borrow_and_update())?;
        match self.blame.judge(sequence, self.served, Instant::now())? {
            Remedy::RebuildApp => return Some(sequence),
            Remedy::ReplaceReaders => {
                tracing::warn!(%sequence, "a reader's response was outvoted; replacing the readers");
                self.stop().await;
            }
            Remedy::Warn => self.store.warn(Topic::ReaderVotes, OUTVOTED.to_owned()),
        }
        None
    }

    /// One outcome for each call. The main process must be idle, and have all earlier calls.
    pub(super) async fn serve(&mut self, main: &Caller, reads: Reads<'_>) -> Vec<Outcome> {
        (self.served, self.has_run) = (reads.batch.sequence, true);
        let mut outcomes = vec![None; reads.items.len()];
        let mut waiting: VecDeque<_> = (0..reads.items.len()).collect();
        let mut attempts = vec![0; reads.items.len()];
        let mut idle_rounds = 0;
        while !waiting.is_empty() && idle_rounds < MAX_ATTEMPTS {
            let urgency = match self.ready() {
                0 => Urgency::Needed,
                _ => Urgency::Spare,
            };
            self.start(main, urgency).await;
            let is_repeat = waiting.iter().any(|it| attempts[*it] > 0);
            let results = self.round(reads, &mut waiting, is_repeat).await;
            idle_rounds += usize::from(results.is_empty());
            for (position, served) in results {
                attempts[position] += 1;
                match served {
                    Served::Doubtful(_) if attempts[position] < MAX_ATTEMPTS => {
                        waiting.push_front(position);
                    }
                    Served::Final(outcome) | Served::Doubtful(outcome) => {
                        outcomes[position] = outcome;
                    }
                }
            }
        }
        self.compare(reads, &outcomes).await;
        self.freshness.note_reads(outcomes.len(), Instant::now());
        outcomes
    }

    /// Lets each ready reader take reads until none is left, or it fails. Repeated reads come first,
    /// and go to unused readers, whose failure is final.
    async fn round(
        &mut self,
        reads: Reads<'_>,
        waiting: &mut VecDeque<usize>,
        is_repeat: bool,
    ) -> Vec<(usize, Served)> {
        let mut running: Vec<_> = (self.processes.iter_mut())
            .filter(|it| it.is_ready())
            .collect();
        if is_repeat {
            running.sort_by_key(|it| it.is_used());
        }
        let waiting = Mutex::new(waiting);
        let work = running.into_iter().map(async |process| {
            let mut results = Vec::new();
            while process.is_ready() {
                let Some(position) = lock(&waiting).pop_front() else {
                    break;
                };
                results.push((position, process.serve(reads, position).await));
            }
            results
        });
        join_all(work).await.into_iter().flatten().collect()
    }

    /// Gives some reads to the newest reader too, and warns if it responds otherwise.
    async fn compare(&mut self, reads: Reads<'_>, outcomes: &[Outcome]) {
        let Some(newest) = self.processes.last_mut() else {
            return;
        };
        let answered = outcomes.iter().enumerate();
        for (position, answer) in answered.filter_map(|(at, it)| Some((at, it.as_ref()?))) {
            if !newest.is_ready() || !self.freshness.compares() {
                return;
            }
            let differs = |again: &Answer| again.leaf != answer.leaf;
            if let Served::Final(Some(again)) = newest.serve(reads, position).await
                && differs(&again)
            {
                let warning = stale_warning(&summary(&reads.items[position]));
                self.store.warn(Topic::ReaderMemory, warning);
            }
        }
    }

    async fn start(&mut self, main: &Caller, urgency: Urgency) {
        if self.ready() < self.processes.len() {
            self.has_run = true;
            main.wait_until_idle().await;
            let starts = self.processes.iter_mut().map(|it| it.start(main, urgency));
            join_all(starts).await;
            match self.start_trouble() {
                Some(warning) => self.store.warn(Topic::ReaderStart, warning),
                None => self.store.withdraw_warning(Topic::ReaderStart),
            }
        }
        let ready = crate::telemetry::integer(self.ready() as u64);
        self.telemetry.metrics().readers_ready.set(ready);
    }

    fn ready(&self) -> usize {
        self.processes.iter().filter(|it| it.is_ready()).count()
    }

    fn start_trouble(&self) -> Option<String> {
        let why = self.processes.iter().find_map(Process::failure)?;
        let effect = match self.ready() {
            0 => "No reader runs, so this replica answers no read that is meant for one",
            _ => "Not all readers run",
        };
        Some(format!(
            "{effect}: a reader {why}. Next: see the reader's log. The app must start on read-only \
             files, beside its main process; if it cannot, turn the readers off."
        ))
    }
}

fn stale_warning(call: &str) -> String {
    format!(
        "A new reader and an older one gave different responses to {call}, so a stale response may \
         have been certified. Next: remove the cache or the random numbers that the app keeps in \
         memory for it, or exclude its path in readOnlyPaths."
    )
}
