//! Reports replays on the console: their progress, and each kind of difference once.

use std::time::{Duration, Instant};

use byzantine_host::console::Console;
use byzantine_status::Reports;

use super::plan::Plan;
use crate::service::admin::{self, remedy_advice};
use crate::service::last_copies;

/// The time between two progress lines.
const PROGRESS_PERIOD: Duration = Duration::from_secs(5);

/// What each sidecar logs about the findings that [`Replays`] reports once, and about the settings
/// that the start has warned of.
pub(super) const LOG_MESSAGES: [&str; 3] = [
    ": a setting is risky detail=",
    ": replay mismatch: this replica stays unready detail=",
    ": a replayed response differs from the certified one detail=",
];

/// What has been reported so far.
pub(super) struct Replays {
    last_progress: Option<Instant>,
    mismatch_shown: bool,
    differences_shown: bool,
    /// The arguments that name the service in an advised command.
    service: String,
    advice_shown: Option<String>,
    /// What could make a replay differ, until it has been shown.
    suspects: Vec<String>,
}

/// A sentence about the exemptions that replays have, although the first run may have lacked them.
pub(super) fn exemptions(plan: &Plan) -> Option<String> {
    let has_any =
        plan.command.opt_outs().shares_paths() || !plan.outbound().database_ports.is_empty();
    has_any.then(|| {
        "replays run with the current --shared-path and --database-port, so a request that was \
         refused before one was added now gets another response\n  next: if you have added one, \
         start without the new value, which keeps all data"
            .to_owned()
    })
}

impl Replays {
    pub(super) fn new(service: String, suspects: Vec<String>) -> Self {
        Self {
            last_progress: None,
            mismatch_shown: false,
            differences_shown: false,
            service,
            advice_shown: None,
            suspects,
        }
    }

    pub(super) async fn report(&mut self, statuses: &Reports, console: &Console) {
        let present = || statuses.present();
        // A sidecar that does not answer may still have what was reported.
        let complete = statuses.asked().all(|(_, answer)| answer.is_some());
        let mismatch = present().find(|status| status.app.replay_mismatch);
        if let Some(status) = mismatch.filter(|_| !self.mismatch_shown) {
            let (replica, detail) = (status.replica, in_lines(admin::mismatch(status)));
            let text = format!("replica {replica} stays unready: {detail}");
            console.complain(text).await;
            if let Some(warning) = last_copies::warning(statuses) {
                console.warn(warning).await;
            }
        }
        self.mismatch_shown = mismatch.is_some() || (self.mismatch_shown && !complete);
        if let Some(advice) = self.new_advice(statuses) {
            let text = format!("a replay differs\n  next: {advice}");
            console.announce(text).await;
        }
        let differences = present()
            .find_map(|status| Some((status.replica, status.app.replay_differences.as_ref()?)));
        if let Some((replica, differences)) = differences.filter(|_| !self.differences_shown) {
            let first = in_lines(&differences.first);
            let text = format!("the replay of replica {replica} differs from the log: {first}");
            console.warn(text).await;
        }
        self.differences_shown = differences.is_some() || (self.differences_shown && !complete);
        let differs = mismatch.is_some() || differences.is_some();
        if differs {
            for text in std::mem::take(&mut self.suspects) {
                console.warn(text).await;
            }
        }
        let is_recent = |shown: Instant| shown.elapsed() < PROGRESS_PERIOD;
        if let Some(text) = progress(statuses)
            && !self.mismatch_shown
            && !self.last_progress.is_some_and(is_recent)
        {
            console.announce(text).await;
            self.last_progress = Some(Instant::now());
        }
    }

    /// The next step, when it has changed. It does as the other replays end.
    fn new_advice(&mut self, statuses: &Reports) -> Option<String> {
        let advice = remedy_advice(statuses, &self.service);
        let is_unsure = advice.is_none() && statuses.asked().any(|(_, answer)| answer.is_none());
        if is_unsure || advice == self.advice_shown {
            return None;
        }
        self.advice_shown.clone_from(&advice);
        advice
    }
}

/// A sidecar's explanation, with the causes and the next step on lines of their own.
fn in_lines(detail: &str) -> String {
    let detail = detail.replace(" Likely cause", "\n  likely cause");
    // The flag that stands before this field works with and without a manifest.
    let detail = detail.replace(" (spec.app.state.replay: Report)", "");
    detail.replace(" Next: ", "\n  next: ")
}

/// The progress of the replay that has the most left to do.
pub(super) fn progress(statuses: &Reports) -> Option<String> {
    let apps = statuses.present().map(|status| &status.app);
    let running = apps.filter(|app| !app.replay_mismatch);
    let replays = running.filter_map(|app| app.replay);
    let slowest = replays.max_by_key(|replay| replay.total.saturating_sub(replay.done))?;
    let (done, total) = (slowest.done, slowest.total);
    Some(format!("replaying: {done} of {total} requests"))
}

/// Whether a replay, running or failed, is a known reason why there is no quorum yet.
pub(super) fn explains_wait(statuses: &Reports) -> bool {
    let mut apps = statuses.present().map(|status| &status.app);
    apps.any(|app| app.replay.is_some() || app.replay_mismatch)
}
