//! Rebuilds a `Durable` app. The app reports the last call that it has applied, and the replay
//! continues from there. An app that has lost its data is first restored from a snapshot.

use byzantine_recovery::differences;
use byzantine_recovery::replay::Event;
use byzantine_submission::Diverged;

use super::restore::Restorer;
use super::tracker::Tracker;
use crate::app::app_state::AppState;
use crate::app::caller::Caller;
use crate::app::probe::LONGEST_PAUSE;

pub(super) struct Durable {
    restorer: Restorer,
}

impl Durable {
    pub(super) const fn new(restorer: Restorer) -> Self {
        Self { restorer }
    }

    pub(super) const fn restorer(&mut self) -> &mut Restorer {
        &mut self.restorer
    }

    pub(super) async fn reconcile(&mut self, tracker: &mut Tracker, app: &mut Caller, end: u64) {
        let Some(instance) = tracker.next_instance(app).await else {
            return;
        };
        let applied = match app.prober().ask_applied().await {
            Ok(applied) => applied,
            Err(detail) => {
                tracker.health.unhealthy(detail);
                if !tracker.check_for_hang(app).await {
                    tokio::time::sleep(LONGEST_PAUSE).await;
                }
                return;
            }
        };
        tracker.hung_since = None;
        app.instances().mark_used(&instance);
        tracker.replayer.observe(Event::Stored(applied));
        if let Some(detail) = tracker.replayer.stored_mismatch(applied).await {
            return tracker.halt(instance, detail.into());
        }
        if self.restorer.marks().diverged_at().is_some() {
            // The sidecar may have stopped after it wrote the mark and before this step.
            self.restorer.distrust_snapshots(tracker);
        }
        let marks = self.restorer.marks();
        if applied == 0 {
            marks.note_empty();
            let rebuilt = differences::Event::Rebuilt(None);
            tracker.snapshots.differences().tell(rebuilt);
        }
        match marks.diverged_at() {
            Some(ordinal) if applied >= ordinal => {
                let detail = format!(
                    "The app's data has differed from the other replicas' since call \
                     {ordinal}. Remove its data and restart it: it is rebuilt by replay."
                );
                tracing::error!(detail, "the app cannot be used with this data");
                tracker.state = AppState::Invalid { instance };
                tracker
                    .health
                    .publish(detail, |it| it.diverged = Some(Diverged::Data));
            }
            _ => {
                marks.clear_diverged();
                let (last_failed, culprits) = (marks.last_failed(), marks.failed_writes());
                tracker.replayer.plan(|it| it.resume(last_failed, culprits));
                tracker.state.set_applied(instance.clone(), applied);
                self.restorer.rebuild(tracker, app, &instance, end).await;
            }
        }
    }

    /// Marks the app's data as wrong if it includes the call `ordinal` or a later one.
    pub(super) fn discard_from(&mut self, tracker: &mut Tracker, ordinal: u64) {
        self.restorer.marks().set_diverged(ordinal);
        self.restorer.distrust_snapshots(tracker);
        tracker.forget_state();
    }
}
