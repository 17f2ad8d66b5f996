//! Rule 91: repairs a `Directory` app at a restart point. Before the app's next call, its snapshot
//! is compared with those of the other members, and replaced if theirs prevails.

use std::sync::Arc;
use std::time::Duration;

use byzantine_base::runtime::tasks::run_blocking;
use byzantine_proof::Digest;
use byzantine_recovery::differences::{Choice, Event};
use byzantine_recovery::directory;
use byzantine_store::directory_snapshots::RestartPoint;
use tokio::time::Instant;

use super::RestartPoints;
use crate::app::health::Health;

/// The interval at which the members' reports are polled.
const PAUSE: Duration = Duration::from_millis(5);

/// How long the next call waits for a snapshot with common modification times.
const TIMES_WAIT: Duration = Duration::from_secs(5);

const WAITING: &str = "The app's files differ from those of other replicas, which replace them.";

impl RestartPoints {
    /// Returns true if the app continues from its own snapshot at `point`. Otherwise another
    /// snapshot is now the newest, and the app must be rebuilt from it.
    pub(crate) async fn keeps_files(&self, point: RestartPoint, health: &Health) -> bool {
        let Some((_, own)) = self.captured.filter(|it| it.0 == point.ordinal) else {
            return true;
        };
        let (differences, began, mut is_fetching) =
            (self.report.differences(), Instant::now(), false);
        let has = |snapshot: Digest| {
            let offers = self.store.clean_offers();
            offers.iter().any(|it| it.summary.digest() == snapshot)
        };
        let awaits_times =
            || differences.is_split(point) && self.store.retiming().open_at().is_some();
        let mut choice = Choice::Wait(false);
        while has(own) {
            choice = differences.choose(began.elapsed());
            is_fetching |= matches!(choice, Choice::Take(..));
            match choice {
                Choice::Take(snapshot, _) if has(snapshot) => break,
                Choice::Wait(true) | Choice::Take(_, true) => health.rebuilding(WAITING),
                Choice::Wait(_) | Choice::Take(..) => {}
                _ if began.elapsed() < TIMES_WAIT && awaits_times() => {}
                Choice::Keep => break,
            }
            tokio::time::sleep(PAUSE).await;
        }
        // The peers may rely on a snapshot with common times that this replica has offered.
        let retimed = self.store.retiming().end().filter(|it| has(*it));
        let snapshot = match choice {
            Choice::Take(snapshot, _) if has(snapshot) => snapshot,
            _ if differences.is_certified(own) => own,
            _ => retimed.unwrap_or(own),
        };
        if is_fetching || retimed.is_some() {
            let store = Arc::clone(&self.store);
            differences.end_choice(snapshot);
            run_blocking(move || store.continue_from(point, snapshot)).await;
        }
        if snapshot != own {
            if retimed != Some(snapshot) {
                let ordinal = point.ordinal;
                tracing::warn!(
                    ordinal,
                    "the app continues from the files of other replicas"
                );
            }
            self.point_state().tell(directory::Event::Superseded);
        }
        snapshot == own
    }

    /// Records that the app's files were restored from the newest snapshot, which is at `point`, or
    /// from the base.
    pub(super) fn note_restored(&self, point: Option<RestartPoint>) {
        let restored = self
            .store
            .newest_summary()
            .filter(|it| Some(it.point) == point);
        // A sidecar that was killed while it chose between two snapshots may have left both.
        if let Some(it) = restored
            .as_ref()
            .filter(|_| self.report.differences().is_active())
        {
            self.store.continue_from(it.point, it.digest());
        }
        let digest = restored.map_or(Digest::of(&[]), |it| it.digest());
        let is_vouched = self.store.vouched().contains(&digest);
        let start = point.map(|it| (it.into(), digest, is_vouched));
        self.report.differences().tell(Event::Rebuilt(start));
    }
}
