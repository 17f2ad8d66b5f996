//! Rule 81: a stop of the whole service ends with a restart point, so the next start needs no replay.
//!
//! If the point fails or takes too long, the stop goes on, and the next start keeps the files.

use std::sync::Arc;
use std::time::Duration;

use byzantine_base::message::point_request::has_requested_points;
use byzantine_proof::Chain;
use byzantine_recovery::directory::{Event, View};
use byzantine_store::directory_snapshots::{DirectorySnapshots, Shutdown};
use byzantine_submission::AppHealth;
use tokio::sync::watch;
use tokio::time::Instant;

/// From the stop signal until the point is given up. The driver's own limit is three seconds later.
const LIMIT: Duration = Duration::from_secs(15);

/// How long a replica waits for a quorum that stops too, and later for its snapshot's certificate.
const PATIENCE_MS: u64 = 1_000;

/// Replaces `PATIENCE_MS` in a pod, whose signal follows a hook of up to a second.
const PATIENCE_IN_POD_MS: u64 = 2_000;

const CHECK_INTERVAL: Duration = Duration::from_millis(10);

/// One sidecar's part in that point.
#[derive(Clone)]
pub(in crate::sidecar) struct LastPointTaker {
    pub(in crate::sidecar) store: Arc<DirectorySnapshots>,
    pub(in crate::sidecar) chain: watch::Receiver<Chain>,
    pub(in crate::sidecar) health: watch::Receiver<AppHealth>,
    pub(in crate::sidecar) is_in_pod: bool,
}

impl LastPointTaker {
    /// The sidecar was told to stop.
    pub(in crate::sidecar) fn begin(&self) {
        if self.store.last_shutdown() != Some(Shutdown::Unclean) {
            let (view, point_state) = (self.view(), self.store.point_state());
            point_state.member().begin_stop(&view);
            point_state.news.send_replace(());
        }
    }

    /// Its gateway has finished, and the signal came at this time.
    pub(in crate::sidecar) async fn finish(&self, signaled: Instant) {
        let point_state = self.store.point_state();
        let patience = if self.is_in_pod {
            PATIENCE_IN_POD_MS
        } else {
            PATIENCE_MS
        };
        let may_stop = |view: View| point_state.member().may_stop(&view, patience);
        point_state.tell(Event::Drained);
        // Without the point, the next start only takes longer.
        while !may_stop(self.view()) && signaled.elapsed() < LIMIT {
            point_state.news.send_replace(());
            tokio::time::sleep(CHECK_INTERVAL).await;
        }
        point_state.tell(Event::Left);
    }

    fn view(&self) -> View {
        let (mut view, chain) = (self.store.view(), self.chain.borrow());
        let configuration = chain.current();
        view.can_request = has_requested_points(configuration) && configuration.switch().is_none();
        view.app = super::condition(&self.health.borrow());
        view
    }
}
