//! Rebuilds a `Memory` app in a new process: restores a snapshot, if there is one, and replays the
//! later calls. A process whose state is in doubt is never used again.

use std::io;

use byzantine_recovery::differences::Event;
use byzantine_status::Cause;

use super::restore::Restorer;
use super::served_record;
use super::tracker::{MAX_AHEAD, Tracker};
use crate::app::app_state::AppState;
use crate::app::caller::Caller;
use crate::app::instance::Instance;
use crate::lifecycle::idle_record::IdleRecord;

const USED: &str = "This app instance may have executed calls whose responses are unknown here. \
                    Restart the app: it is rebuilt by replay.";

pub(super) struct Memory {
    restorer: Restorer,
    idle: IdleRecord,
    /// Whether the next instance that is found must be restarted before its use.
    distrusts_instance: bool,
    /// The last instance for which the served record was written.
    served: Option<Instance>,
}

impl Memory {
    pub(super) const fn new(restorer: Restorer, idle: IdleRecord) -> Self {
        Self {
            restorer,
            idle,
            distrusts_instance: false,
            served: None,
        }
    }

    pub(super) const fn restorer(&mut self) -> &mut Restorer {
        &mut self.restorer
    }

    pub(super) const fn distrust_running_instance(&mut self) {
        self.distrusts_instance = true;
    }

    pub(super) async fn reconcile(&mut self, tracker: &mut Tracker, app: &mut Caller, end: u64) {
        let Some(instance) = tracker.next_instance(app).await else {
            return;
        };
        if tracker.is_unknown() && self.resume(tracker, &instance) {
            return;
        }
        let used = match &tracker.state {
            AppState::Doubtful { instance: old } | AppState::Invalid { instance: old } => {
                *old == instance
            }
            AppState::Current { instance: old, .. } if *old == instance => return,
            AppState::Current { .. } => false,
            AppState::Unknown => app.instances().may_have_been_used(&instance),
        };
        if std::mem::take(&mut self.distrusts_instance) || used {
            return tracker.request_restart(app, instance, USED.into());
        }
        tracing::info!("rebuilding a new app instance");
        app.instances().mark_used(&instance);
        self.restorer.marks().end_restore();
        tracker.begin_rebuild(instance.clone(), 0);
        tracker.snapshots.differences().tell(Event::Rebuilt(None));
        self.restorer.rebuild(tracker, app, &instance, end).await;
    }

    /// Requests a restart of `instance`, whose state is wrong. Returns false if the idle record
    /// could not be cleared, so that the next sidecar process might continue with this instance.
    pub(super) fn discard(
        &mut self,
        tracker: &mut Tracker,
        app: &mut Caller,
        instance: Instance,
    ) -> bool {
        self.restorer.distrust_snapshots(tracker);
        tracker.request_restart(app, instance, Cause::Outvoted.into());
        self.idle.clear().is_ok()
    }

    /// Writes the idle record if the app has executed every call, and clears it otherwise.
    pub(super) fn begin_idle(&mut self, tracker: &Tracker, app: &Caller) -> io::Result<()> {
        match &tracker.state {
            AppState::Current { instance, applied }
                if *applied >= tracker.due && !app.has_late_call() =>
            {
                self.note_served(tracker, app, instance);
                self.idle.set(instance, *applied)
            }
            _ => self.idle.clear(),
        }
    }

    fn note_served(&mut self, tracker: &Tracker, app: &Caller, instance: &Instance) {
        let (instances, is_new) = (app.instances(), self.served.as_ref() != Some(instance));
        if let Some(file) = instances.file()
            && is_new
            && instances.current().as_ref() == Some(instance)
        {
            self.served = Some(instance.clone());
            if let Err(error) = served_record::record(file, tracker.health.has_differences()) {
                tracing::warn!(%error, "cannot record that the app serves; check the disk");
            }
        }
    }

    /// Clears the idle record. Call this before the app's state changes.
    pub(super) fn end_idle(&mut self) -> io::Result<()> {
        self.idle.clear()
    }

    /// Takes over an instance that an earlier sidecar process left idle, and returns whether it did.
    /// An app that is far ahead of the ledger, or not past the first snapshot of its version, is
    /// rebuilt.
    fn resume(&mut self, tracker: &mut Tracker, instance: &Instance) -> bool {
        let floor = tracker.snapshots.floor().map(|it| it.ordinal);
        let fits = |applied: &u64| {
            Some(*applied) > floor && applied.saturating_sub(tracker.due) <= MAX_AHEAD
        };
        let applied = self.idle.applied(instance).filter(fits);
        let (Some(applied), false) = (applied, self.distrusts_instance) else {
            return false;
        };
        if self.idle.clear().is_err() {
            return false;
        }
        tracing::info!(applied, "continuing with the running app instance");
        tracker.state.set_applied(instance.clone(), applied);
        true
    }
}
