//! Runs the reads of a `Directory` app on extra processes that see its files read-only.
//!
//! A reader serves only within a call of this module, which returns when all are quiet again. Its
//! start goes on in the background, and is paused for the main process's calls. So none holds a lock on
//! the app's files, or reads them, while the main process writes.

mod blame;
mod freshness;
mod locks;
mod process;
mod warnings;

use std::collections::VecDeque;
use std::path::PathBuf;
use std::sync::{Arc, Mutex};
use std::time::{Duration, SystemTime};

use blame::{Blame, Remedy};
use byzantine_base::error::SidecarError;
use byzantine_base::runtime::interposer::Interposer;
use byzantine_base::runtime::tasks::{lock, run_blocking};
use byzantine_base::telemetry::Telemetry;
use byzantine_consensus::{Answer, Execution, ExecutionItem, Outcome, Sequence};
use byzantine_determinism::reader::Reach;
use byzantine_store::blobs::BlobStore;
use byzantine_store::directory_snapshots::{DirectorySnapshots, Topic, hot_journal};
use byzantine_store::disk_space::DiskMonitor;
use byzantine_submission::readers::ReaderSockets;
use freshness::Freshness;
use futures_util::future::join_all;
use process::{Process, START_LIMIT, Served};
use tokio::sync::watch;
use tokio::time::Instant;

use super::app::caller::Caller;
use super::app::stamp::summary;

/// How often a read is sent at most.
const MAX_ATTEMPTS: usize = 3;

/// The least time that reads wait for a start.
const MIN_PATIENCE: Duration = Duration::from_secs(10);

/// The pause between two looks at the starts, while a read waits.
const START_PAUSE: Duration = Duration::from_millis(2);

/// The readers of one replica.
pub(crate) struct Readers {
    processes: Vec<Process>,
    freshness: Freshness,
    outvoted: watch::Receiver<Option<Sequence>>,
    /// The last batch of which a reader has served a call.
    served: Sequence,
    blame: Blame,
    roots: Vec<PathBuf>,
    /// Whether they reach only their own sockets.
    is_separate: bool,
    sockets: watch::Sender<ReaderSockets>,
    /// The longest time that a start of all of them is known to need.
    usual_start: Duration,
    /// How long reads have waited since a start last succeeded. All later calls wait with them.
    waited: Duration,
    /// Whether one has started or served since the main process's last call.
    has_run: bool,
    store: Arc<DirectorySnapshots>,
    telemetry: Arc<Telemetry>,
}

/// Consecutive calls for readers.
#[derive(Clone, Copy)]
pub(super) struct Reads<'a> {
    pub(super) batch: &'a Execution,
    pub(super) items: &'a [ExecutionItem],
    pub(super) interposer: &'a dyn Interposer,
    pub(super) blobs: &'a BlobStore,
    pub(super) disk: &'a DiskMonitor,
}

impl Readers {
    /// Listens for their supervisors, and lays out what they start with. `None` if the app has no readers.
    pub(super) fn open(
        parts: &crate::ExecutorParts,
        store: &Arc<DirectorySnapshots>,
        main: &mut Caller,
    ) -> Result<Option<Self>, SidecarError> {
        let (Some(settings), Some(port)) = (&parts.config.readers, &parts.port.readers) else {
            return Ok(None);
        };
        main.leave_to_readers(settings.paths.clone());
        let open = |reader| Process::open(reader, main, Arc::clone(&parts.telemetry));
        let directory = parts.config.directory.iter();
        let roots = directory.flat_map(|directory| &directory.roots);
        let processes = settings.processes.iter().map(open);
        Ok(Some(Self {
            processes: processes.collect::<Result<_, _>>()?,
            freshness: Freshness::default(),
            outvoted: port.outvoted.subscribe(),
            served: Sequence(0),
            blame: Blame::default(),
            roots: roots.map(|root| root.path.clone()).collect(),
            is_separate: main.separates_readers(Sequence(u64::MAX)),
            sockets: port.sockets.clone(),
            usual_start: Duration::ZERO,
            waited: Duration::ZERO,
            has_run: false,
            store: Arc::clone(store),
            telemetry: Arc::clone(&parts.telemetry),
        }))
    }

    /// Ends all of them, before the main process stops or its files are replaced.
    pub(super) async fn stop(&mut self) {
        self.freshness.forget();
        join_all(self.processes.iter_mut().map(Process::kill)).await;
        self.telemetry.metrics().readers_ready.set(0);
    }

    /// The main process has started in this time. Readers may have to share one core.
    pub(super) fn expect_starts_like(&mut self, took: Duration) {
        let count = u32::try_from(self.processes.len()).unwrap_or(u32::MAX);
        self.usual_start = self.usual_start.max(took.saturating_mul(count));
    }

    /// Fails if none of a new version's readers starts.
    pub(super) async fn prove(&mut self, main: &Caller) -> Result<(), String> {
        self.processes.iter_mut().for_each(Process::forget_failures);
        while self.ready() == 0 {
            if self
                .processes
                .iter()
                .all(|it| it.failures() >= MAX_ATTEMPTS)
            {
                return Err(self.start_trouble(main).unwrap_or_default());
            }
            self.advance(main).await;
            tokio::time::sleep(START_PAUSE).await;
        }
        Ok(())
    }

    /// While no call waits: starts those that are not running, and prepares a check if one is due.
    pub(super) async fn tend(&mut self, main: &Caller) {
        if let [_, .., newest] = &mut self.processes[..]
            && self.freshness.begins_check(Instant::now())
        {
            newest.kill().await;
        }
        self.advance(main).await;
        self.report_reach();
    }

    /// The main process is about to get a call. A read whose write was refused may have left its
    /// transaction open: its lock would fail that call, as in no replay, or its view would outlast it.
    pub(super) async fn before_write(&mut self) {
        self.freshness.note_write();
        if self.has_run {
            self.report_reach();
            join_all(self.processes.iter_mut().map(Process::give_way)).await;
            self.has_run = false;
        }
    }

    /// A journal that was written after `since`, and keeps readers from its database.
    pub(super) async fn hot_journal(&self, since: SystemTime) -> Option<PathBuf> {
        let roots = self.roots.clone();
        run_blocking(move || roots.iter().find_map(|it| hot_journal(it, since))).await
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
            Remedy::Warn => self
                .store
                .warn(Topic::ReaderVotes, warnings::OUTVOTED.to_owned()),
        }
        None
    }

    /// One outcome for each call. The main process must be idle, and have all earlier calls.
    pub(super) async fn serve(&mut self, main: &Caller, reads: Reads<'_>) -> Vec<Outcome> {
        (self.served, self.has_run) = (reads.batch.sequence, true);
        let is_separate = main.separates_readers(self.served);
        if std::mem::replace(&mut self.is_separate, is_separate) != is_separate {
            // They may have connections open.
            self.stop().await;
            self.store.withdraw_warning(Topic::ReaderSockets);
        }
        let mut outcomes = vec![None; reads.items.len()];
        let mut waiting: VecDeque<_> = (0..reads.items.len()).collect();
        let mut attempts = vec![0; reads.items.len()];
        let mut idle_rounds = 0;
        while !waiting.is_empty() && idle_rounds < MAX_ATTEMPTS {
            let is_repeat = waiting.iter().any(|it| attempts[*it] > 0);
            self.await_reader(main, is_repeat).await;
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
        if *self.sockets.borrow() == ReaderSockets::Untried && outcomes.iter().any(Option::is_some)
        {
            self.report_reach();
            self.note_sockets(ReaderSockets::Own);
        }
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
                let warning = warnings::stale(&summary(&reads.items[position]));
                self.store.warn(Topic::ReaderMemory, warning);
            }
        }
    }

    /// Waits for a reader, or for an unused one. Once reads have waited in vain, they fail at once until
    /// a start has succeeded, so that a reader which hangs delays writes only once.
    async fn await_reader(&mut self, main: &Caller, must_be_unused: bool) {
        let fits = |it: &Process| it.is_ready() && !(must_be_unused && it.is_used());
        loop {
            let began = Instant::now();
            self.advance(main).await;
            let is_in_vain = self.waited >= self.patience(main)
                || !self.processes.iter().any(Process::is_coming);
            if is_in_vain || self.processes.iter().any(fits) {
                return;
            }
            tokio::time::sleep(START_PAUSE).await;
            self.waited += began.elapsed();
        }
    }

    /// How long reads wait for a start.
    fn patience(&self, main: &Caller) -> Duration {
        let expected = self.usual_start.saturating_mul(4);
        expected
            .clamp(MIN_PATIENCE, START_LIMIT)
            .max(main.timeout())
    }

    /// Takes the next step of each start, without waiting for any.
    async fn advance(&mut self, main: &Caller) {
        if self.ready() < self.processes.len() {
            self.has_run = true;
            main.wait_until_idle().await;
            let is_separate = self.is_separate;
            let steps = self
                .processes
                .iter_mut()
                .map(|it| it.advance(main, is_separate));
            for took in join_all(steps).await.into_iter().flatten() {
                (self.usual_start, self.waited) = (self.usual_start.max(took), Duration::ZERO);
            }
            match self.start_trouble(main) {
                Some(warning) => self.store.warn(Topic::ReaderStart, warning),
                None => self.store.withdraw_warning(Topic::ReaderStart),
            }
        }
        let ready = byzantine_base::telemetry::integer(self.ready() as u64);
        self.telemetry.metrics().readers_ready.set(ready);
    }

    fn ready(&self) -> usize {
        self.processes.iter().filter(|it| it.is_ready()).count()
    }

    fn start_trouble(&self, main: &Caller) -> Option<String> {
        let patience = self.patience(main);
        let why = self.processes.iter().find_map(|it| it.trouble(patience))?;
        Some(warnings::unready(self.ready() > 0, why))
    }

    fn note_sockets(&self, seen: ReaderSockets) {
        self.sockets.send_modify(|it| *it = seen.max(*it));
    }

    /// The first such warning stays.
    fn report_reach(&self) {
        if self.store.has_warning(Topic::ReaderSockets) {
            return;
        }
        let warning = self.processes.iter().find_map(|it| match it.reach()? {
            Reach::Unwatched => Some(warnings::unwatched()),
            Reach::Foreign(address) => {
                self.note_sockets(ReaderSockets::Foreign);
                Some(warnings::foreign(&address, self.is_separate))
            }
            Reach::Watched => None,
        });
        if let Some(warning) = warning {
            self.store.warn(Topic::ReaderSockets, warning);
        }
    }
}
