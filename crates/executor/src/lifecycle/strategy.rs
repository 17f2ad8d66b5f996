//! Selects how the app is rebuilt, according to its state type.

use std::ops::Range;

use byzantine_base::config::StateKind;
use byzantine_consensus::Sequence;
use byzantine_recovery::replay::Event;

use super::directory::Directory;
use super::durable::Durable;
use super::memory::Memory;
use super::restore::Restorer;
use super::tracker::Tracker;
use crate::app::caller::Caller;
use crate::app::instance::Instance;
use crate::lifecycle::data_marks::DataMarks;
use crate::lifecycle::idle_record::IdleRecord;
use crate::lifecycle::restart_points::RestartPoints;

pub(super) enum Strategy {
    Stateless,
    Memory(Memory),
    Durable(Durable),
    Directory(Box<Directory>),
}

impl Strategy {
    /// A `Directory` app is treated like a `Memory` app until it has restart points.
    pub(super) fn of(kind: StateKind, idle: IdleRecord, marks: DataMarks) -> Self {
        let restorer = Restorer::new(marks);
        match kind {
            StateKind::None => Self::Stateless,
            StateKind::Memory | StateKind::Directory => Self::Memory(Memory::new(restorer, idle)),
            StateKind::Durable => Self::Durable(Durable::new(restorer)),
        }
    }

    pub(super) fn points(&self) -> Option<&RestartPoints> {
        match self {
            Self::Directory(directory) => Some(directory.as_points()),
            _ => None,
        }
    }

    /// Determines the app's state and executes the calls before `end` that it lacks. On success the
    /// state is `Current`; if the app cannot be used, it is `Invalid`.
    pub(super) async fn reconcile(&mut self, tracker: &mut Tracker, app: &mut Caller, end: u64) {
        tracker.withdraw_restart_request();
        tracker.note_exit(app);
        match self {
            Self::Stateless => {
                if let Some(instance) = tracker.next_instance(app).await {
                    app.instances().mark_used(&instance);
                    tracker.state.set_applied(instance, 0);
                }
            }
            Self::Memory(memory) => memory.reconcile(tracker, app, end).await,
            Self::Durable(durable) => durable.reconcile(tracker, app, end).await,
            Self::Directory(directory) => directory.reconcile(tracker, app, end).await,
        }
        tracker.announce_if_up_to_date(app);
    }

    /// Replays the calls that the instance lacks, and handles a failure.
    pub(super) async fn replay(
        &mut self,
        tracker: &mut Tracker,
        app: &mut Caller,
        instance: &Instance,
        calls: Range<u64>,
    ) {
        let restorer = match self {
            Self::Stateless => return,
            Self::Memory(memory) => memory.restorer(),
            Self::Durable(durable) => durable.restorer(),
            Self::Directory(directory) => return directory.replay(tracker, app, calls.end).await,
        };
        restorer.replay(tracker, app, instance, calls).await;
    }

    /// Discards the app's state because this replica was outvoted in `batch`.
    pub(super) async fn outvoted(
        &mut self,
        tracker: &mut Tracker,
        app: &mut Caller,
        batch: Sequence,
    ) {
        let first = tracker.replayer.first_ordinal(batch).await;
        let instance = tracker.instance_of(batch);
        self.discard(tracker, app, instance, first).await;
    }

    /// Discards the state of `instance`, and any stored data that includes the call `first`.
    pub(super) async fn discard(
        &mut self,
        tracker: &mut Tracker,
        app: &mut Caller,
        instance: Option<Instance>,
        first: u64,
    ) {
        let kept = match (self, instance) {
            (Self::Memory(memory), Some(instance)) => {
                let is_gone = memory.discard(tracker, app, instance);
                if is_gone { 0 } else { u64::MAX }
            }
            (Self::Directory(directory), Some(instance)) => {
                directory.discard(tracker, app, instance).await;
                0
            }
            (Self::Durable(durable), _) => {
                durable.discard_from(tracker, first);
                // The app does not store reads, so its data may end before `first` and remain
                // valid.
                first.saturating_sub(1)
            }
            _ => u64::MAX,
        };
        tracker.replayer.observe(Event::Diverged { kept });
    }
}
