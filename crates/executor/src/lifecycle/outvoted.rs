//! Rules 89 and 93: records that the app was outvoted. The app keeps voting, and an opposed
//! `Memory` or `Durable` app is rebuilt when its replica's turn comes.

use std::collections::VecDeque;
use std::path::{Path, PathBuf};
use std::time::Duration;

use byzantine_base::config::StateKind;
use byzantine_base::telemetry::unix_milliseconds;
use byzantine_consensus::{Answer, Execution, Outcome, Sequence};
use byzantine_recovery::differences::Event;
use byzantine_store::differences::SharedDifferences;
use byzantine_store::versions::{FAILED_IN_DISPUTE, OUTVOTED};
use tokio::time::Instant;

use super::Lifecycle;
use super::phase::Phase;
use crate::app::stamp::ordinal;
use crate::replay::check::is_write;

/// How long the members get to void a write that a quorum of them has skipped.
const TIME_TO_VOID: Duration = Duration::from_secs(10);

/// The evidence that the running app's state is wrong.
pub(crate) struct Doubts {
    /// Set if the app was outvoted. For a `Directory` app, this is stored in its serving record
    /// instead.
    outvoted: Mark,
    /// Set if the app has answered a write with a 5xx, and f+1 members have not.
    failed: Mark,
    /// Since when the app has lacked a write that is not void.
    lacks_since: Option<Instant>,
    /// The app's responses to inherited writes, by batch and call, until the ledger has the batch.
    inherited: VecDeque<(Sequence, Vec<(u64, Answer)>)>,
}

impl Doubts {
    /// Loads the marks from the directory `records`.
    pub(crate) fn open(records: &Path) -> Self {
        Self {
            outvoted: Mark::open(records.join(OUTVOTED)),
            failed: Mark::open(records.join(FAILED_IN_DISPUTE)),
            lacks_since: None,
            inherited: VecDeque::new(),
        }
    }
}

/// A flag that is stored as an empty file, so that it survives a restart of the sidecar.
struct Mark {
    file: PathBuf,
    is_set: bool,
}

impl Mark {
    fn open(file: PathBuf) -> Self {
        let is_set = byzantine_store::record::may_exist(&file);
        Self { file, is_set }
    }

    /// Sets the flag in memory. Returns true if its value has changed.
    const fn set(&mut self, is_set: bool) -> bool {
        std::mem::replace(&mut self.is_set, is_set) != is_set
    }

    fn store(&self) {
        let stored = if self.is_set {
            byzantine_files::write_atomically(&self.file, &[])
        } else {
            byzantine_files::remove_all(&self.file)
        };
        if let Err(error) = stored {
            tracing::warn!(%error, "cannot record how the app has differed; check the disk");
        }
    }
}

impl Lifecycle {
    pub(crate) fn differences(&self) -> &SharedDifferences {
        self.snapshots.differences()
    }

    /// Applies the marks that an earlier sidecar process has stored.
    pub(crate) fn recall_outvoted(&self) {
        let last_call = self.due;
        if self.doubts.outvoted.is_set {
            self.differences().tell(Event::Restarted(last_call.max(1)));
        }
        if self.doubts.failed.is_set {
            self.differences().tell(Event::Failed(last_call));
        }
    }

    /// The positions and ordinals of the batch's inherited writes: those that were ordered before
    /// this sidecar process first ran an uncertified batch without abstaining (rule 89).
    pub(crate) fn inherited_writes(&self, batch: &Execution) -> Vec<(usize, u64)> {
        if !self.differences().is_active() || self.app.kind() == StateKind::None {
            return Vec::new();
        }
        let differences = self.differences().lock();
        let writes = batch.items.iter().enumerate().filter(|it| is_write(it.1));
        let calls = writes.filter_map(|(position, it)| Some((position, ordinal(it)?)));
        calls.filter(|it| differences.has_inherited(it.1)).collect()
    }

    /// Keeps the responses to [`Self::inherited_writes`] until they can be checked.
    pub(crate) fn note_inherited(
        &mut self,
        batch: Sequence,
        writes: Vec<(usize, u64)>,
        outcomes: &[Outcome],
    ) {
        let answer =
            |(position, call): (usize, u64)| Some((call, outcomes.get(position)?.clone()?));
        let answers: Vec<_> = writes.into_iter().filter_map(answer).collect();
        if !answers.is_empty() {
            self.doubts.inherited.push_back((batch, answers));
        }
    }

    /// Rule 89: discards the app's state if it was outvoted on an inherited write. The driver
    /// cannot detect that, because a guest's driver ends with its configuration, possibly before
    /// the app has run the last batches.
    async fn check_inherited(&mut self) {
        while let Some((batch, answers)) = self.doubts.inherited.front() {
            let batch = *batch;
            let Some(is_outvoted) = self.replayer.contradicts(batch, answers).await else {
                return;
            };
            self.doubts.inherited.pop_front();
            if is_outvoted {
                self.diverged(batch).await;
            }
        }
    }

    /// Rule 84: records the acknowledged writes that a `Directory` app has failed, and forgets those
    /// that an agreed snapshot has settled.
    pub(crate) async fn review_failed_writes(&mut self) {
        let Some(directory) = self.directory.get() else {
            return;
        };
        let failed = self.app.failed_writes();
        directory.placement.record_failed(failed).await;
        let agreed = self.differences().lock().agreed();
        directory.store.retain_failed_writes(|call| call > agreed);
    }

    /// Records whether the app was outvoted, and rebuilds an opposed app whose turn has come. Call
    /// this between two batches.
    pub(crate) async fn review_differences(&mut self) {
        self.check_inherited().await;
        self.review_failed_writes().await;
        let (is_outvoted, is_opposed) = {
            let differences = self.differences().lock();
            (differences.is_outvoted(), differences.opposed().is_some())
        };
        // During a rebuild, the serving record describes the new files, not the outvoted app.
        let is_due =
            !self.is_directory() || (self.applied().is_some() && self.app.serving().has_served());
        if !is_due {
            self.doubts.outvoted.is_set = false;
        } else if self.doubts.outvoted.set(is_outvoted) {
            match self.app.kind() {
                StateKind::None => {}
                StateKind::Directory if is_outvoted => self.app.serving().note_outvoted(),
                StateKind::Directory => self.app.serving().note_agreed(),
                StateKind::Memory | StateKind::Durable => self.doubts.outvoted.store(),
            }
        }
        if !matches!(self.app.kind(), StateKind::Memory | StateKind::Durable) {
            return;
        }
        let has_failed = self.differences().lock().has_failed_write();
        if self.applied().is_some() && self.doubts.failed.set(has_failed) {
            self.doubts.failed.store();
        }
        if is_opposed {
            self.rebuild_in_turn().await;
        }
    }

    /// Rule 93: rebuilds an opposed app if it is this member's turn. The rebuild also sends the
    /// calls that the app has skipped, because other replicas' apps may have executed them.
    async fn rebuild_in_turn(&mut self) {
        let Phase::Running { instance, .. } = self.phase.get() else {
            return;
        };
        let since = self.doubts.lacks_since.unwrap_or_else(Instant::now);
        self.doubts.lacks_since = self.replayer.has_done_without().await.then_some(since);
        let has_waited = |it: Instant| it.elapsed() >= TIME_TO_VOID;
        let lacks = self.doubts.lacks_since.is_some_and(has_waited);
        self.differences().tell(Event::Lacks(lacks));
        if self.differences().take_turn(unix_milliseconds()) {
            tracing::warn!(
                "other replicas gave other responses than this app; it is its turn to be rebuilt"
            );
            let instance = Some(instance.clone());
            self.discard(instance, 1).await;
            self.doubts.lacks_since = None;
        }
    }
}
