//! Watches the replicas' status: says when a quorum serves, and how it goes.

use std::fmt::Write as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use byzantine_cli_base::files::paths::ReplicaDirectory;
use byzantine_determinism::workers;
use byzantine_executor::RebuildBackoff;
use byzantine_host::app::listeners;
use byzantine_host::console::Console;
use byzantine_proof::Membership;
use byzantine_status::{Cause, GroupSize, Reports, Status};
use http::Uri;
use serde::de::DeserializeOwned;
use tokio::sync::watch;
use tokio::time::{Instant, MissedTickBehavior, interval};

use super::creation;
use super::directory::RunDirectory;
use super::outbound::OutboundWarnings;
use super::plan::Plan;
use super::replay::{self, Replays};
use super::shared::Phase;
use crate::client::http_client::{HttpClient, document};
pub(super) use crate::service::admin::serves;
use crate::service::admin::{ask, lost_body_advice};
use crate::service::data::gateway_port;
use crate::service::target::data_words;

/// How often the replicas are asked.
const PERIOD: Duration = Duration::from_secs(1);

/// A replica that does not answer for this long is not counted.
const STATUS_TIMEOUT: Duration = Duration::from_millis(800);

/// Between two attempts to reach a sidecar that is starting.
const START_PAUSE: Duration = Duration::from_millis(50);

/// After this long without a quorum, and again, the reasons are shown.
const SLOW_START: Duration = Duration::from_secs(15);

/// Why and how an app is to be started again.
pub(super) struct RestartRequest {
    pub(super) why: String,
    /// Its data are not what was agreed on, and must be out of its way.
    pub(super) without_data: bool,
    /// False if its state is only in doubt, as after a crash of its sidecar.
    pub(super) was_outvoted: bool,
}

/// Resolves with the cause when a sidecar wants its app restarted, and tells `rebuilds` while the
/// app is in use.
///
/// The first second after a start is left out: the sidecar has not met the new process yet.
pub(super) async fn wants_restart(status: &Uri, rebuilds: &mut RebuildBackoff) -> RestartRequest {
    let client = HttpClient::new();
    let mut ticks = interval(PERIOD);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    ticks.tick().await;
    loop {
        ticks.tick().await;
        // A sidecar that is down wants nothing.
        let answer = client.get(status, STATUS_TIMEOUT).await.ok();
        let Some(status) = answer.and_then(|it| document::<Status>(&it)) else {
            continue;
        };
        let app = &status.app;
        if app.healthy {
            rebuilds.agrees(Instant::now());
        }
        // Another process of the same app would replay with the same result.
        if app.diverged && !app.replay_mismatch {
            return RestartRequest {
                why: app.detail.clone(),
                without_data: app.data_differ,
                was_outvoted: app.data_differ || status.causes().contains(&Cause::Outvoted),
            };
        }
    }
}

/// Resolves when a sidecar has started.
pub(super) async fn sidecar_responds(status: &Uri) {
    let client = HttpClient::new();
    while client.get(status, STATUS_TIMEOUT).await.is_err() {
        tokio::time::sleep(START_PAUSE).await;
    }
}

/// Whether a sidecar uses its app or has replayed calls to it, so that both programs can start.
pub(super) async fn is_working(status: &Uri) -> bool {
    let answer = HttpClient::new().get(status, STATUS_TIMEOUT).await;
    let status: Option<Status> = answer.ok().and_then(|answer| document(&answer));
    status.is_some_and(|Status { app, past, .. }| {
        app.healthy || app.replay.is_some() || past.replayed_calls > 0
    })
}

/// Watches one run.
pub(super) struct Watcher {
    console: Console,
    /// The first gateway's port.
    port: u16,
    name: String,
    policy: PathBuf,
    data: PathBuf,
    directory: PathBuf,
    members: watch::Receiver<Membership>,
    /// The number of readers of each replica.
    readers: usize,
    ready: watch::Sender<bool>,
    announceable: watch::Sender<bool>,
    calls: watch::Sender<Option<u64>>,
    relay_port: Option<u16>,
}

impl Watcher {
    pub(super) fn new(
        plan: &Plan,
        run: &RunDirectory,
        console: Console,
        members: watch::Receiver<Membership>,
    ) -> Self {
        Self {
            console,
            port: plan.port,
            readers: plan.readers(),
            name: plan.service.metadata.name.clone(),
            policy: shortened(&run.policy_file()),
            data: shortened(run.path()),
            directory: run.path().to_owned(),
            members,
            ready: watch::Sender::new(false),
            announceable: watch::Sender::new(false),
            calls: watch::Sender::new(None),
            relay_port: run.relay_port(),
        }
    }

    /// Becomes true when a quorum first serves.
    pub(super) fn ready(&self) -> watch::Receiver<bool> {
        self.ready.subscribe()
    }

    /// The number of calls so far, once the service has been announced as ready.
    pub(super) fn calls(&self) -> watch::Receiver<Option<u64>> {
        self.calls.subscribe()
    }

    /// The service is announced as ready only once this is true.
    pub(super) fn announceable(&self) -> watch::Sender<bool> {
        self.announceable.clone()
    }

    /// Whether the app can make the outcalls that its manifest describes.
    fn can_call(&self) -> bool {
        let listens = |port| !listeners::on(&[port]).is_empty();
        *self.announceable.borrow() && self.relay_port.is_none_or(listens)
    }

    /// Watches until the run is to end. `suspects` are named if a replay differs.
    pub(super) async fn run(self, suspects: Vec<String>, mut phase: watch::Receiver<Phase>) {
        tokio::select! {
            () = self.watch(suspects) => {}
            _ = phase.wait_for(|phase| *phase > Phase::Running) => {}
        }
    }

    async fn watch(&self, suspects: Vec<String>) {
        let client = HttpClient::new();
        let mut ticks = interval(PERIOD);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let (mut said, mut slow_after, mut executed) = (false, Instant::now() + SLOW_START, 0);
        let mut replays = Replays::new(data_words(&self.data), suspects);
        let mut outbound = OutboundWarnings::default();
        let mut has_named_workers = false;
        loop {
            ticks.tick().await;
            let members = self.members.borrow().clone();
            let answers = statuses(&client, self.port, members.n()).await;
            let size = GroupSize::new(members.n(), members.f());
            let statuses: Reports = Reports::new(size, answers.into_iter().enumerate());
            for report in statuses.present().flat_map(|it| &it.outbound) {
                for warning in outbound.about(report) {
                    self.console.warn(warning).await;
                }
            }
            has_named_workers = has_named_workers || self.names_workers(&statuses).await;
            replays.report(&statuses, &self.console).await;
            let ready = statuses.present().filter(|status| serves(status));
            if ready.count() >= members.order_quorum() && !said {
                if !*self.ready.borrow() {
                    creation::mark_ready(&self.directory);
                }
                said = self.can_call();
                if said {
                    self.console.announce(self.ready_text(&members)).await;
                }
                self.ready.send_replace(true);
                slow_after = Instant::now() + SLOW_START;
            } else if replay::explains_wait(&statuses) {
                slow_after = Instant::now() + SLOW_START;
            } else if !said && Instant::now() > slow_after {
                self.console.announce(Self::reasons(&statuses)).await;
                slow_after = Instant::now() + SLOW_START;
            }
            let now = statuses.reached(|status| Some(status.ordinal)).unwrap_or(0);
            self.console
                .status(&self.status_line(&statuses, now.saturating_sub(executed)));
            executed = now;
            let highest = statuses.present().map(|status| status.ordinal).max();
            self.calls.send_replace(highest.filter(|_| said));
        }
    }

    /// Warns if an app has shown several worker processes, and tells whether one has.
    async fn names_workers(&self, statuses: &Reports) -> bool {
        // Unless an app serves with the library, the record may be that of an earlier run.
        let has_library = |it: &&Status| serves(it) && it.outbound.is_some();
        let mut current = statuses.present().filter(has_library);
        let page = |replica: u8| ReplicaDirectory::of(&self.directory, replica.into()).page();
        let are_several = current.any(|it| workers::are_several(&page(it.replica)));
        if are_several {
            let text = format!("{}\n  next: {}", workers::PROBLEM, workers::ADVICE);
            self.console.warn(text).await;
        }
        are_several
    }

    fn ready_text(&self, members: &Membership) -> String {
        let gateway = |replica| format!("http://127.0.0.1:{}", gateway_port(self.port, replica));
        let gateways: Vec<String> = (0..members.n()).map(gateway).collect();
        let (first, policy) = (&gateways[0], self.policy.display());
        if members.n() == 1 {
            return self.single_ready_text(first);
        }
        let others = gateways[1..].join(" ");
        format!(
            "ready: {} is serving on {} gateways and tolerates {} faulty of {} replicas{}\n  \
             gateways  {first} {others}\n  \
             page      {first}/.well-known/byzantine/\n  \
             call      byz call {first}/ {others} --policy {policy}\n  \
             curl      curl -si {first}/ > response && byz verify --policy {policy} response\n  \
             status    byz status --data {}\n  \
             Plain curl trusts the replica it reaches; `byz call` and `byz verify` check the proof.",
            self.name,
            members.n(),
            members.f(),
            members.n(),
            self.readers_line(),
            self.data.display(),
        )
    }

    fn single_ready_text(&self, gateway: &str) -> String {
        let (name, policy, data) = (&self.name, self.policy.display(), self.data.display());
        format!(
            "ready: {name} is serving as a single provider, and tolerates no fault{}\n  \
             gateway   {gateway}\n  \
             page      {gateway}/.well-known/byzantine/\n  \
             call      byz call {gateway}/ --policy {policy}\n  \
             status    byz status --data {data}\n  \
             A proof shows what this replica signed, not that the response is right; \
             `byz audit --replay` checks that.",
            self.readers_line(),
        )
    }

    /// Begins with a line break, unless there are no readers.
    fn readers_line(&self) -> String {
        match self.readers {
            0 => String::new(),
            count => format!("\n  readers   {count} per replica, for GET and HEAD"),
        }
    }

    fn status_line(&self, statuses: &Reports, per_second: u64) -> String {
        let ready = statuses.count(serves);
        let newest = statuses.reached(|status| Some((status.view, status.primary)));
        let (view, primary) = newest.unwrap_or_default();
        let executed = statuses
            .reached(|status| Some(status.executed_sequence))
            .unwrap_or(0);
        format!(
            "{}: {ready}/{} ready, view {view} (primary {primary}), sequence {executed}, \
             {per_second} requests/s, {} more may fail{}",
            self.name,
            statuses.asked().len(),
            statuses.faults_left(),
            replay::progress(statuses).map_or_else(String::new, |text| format!(", {text}")),
        )
    }

    /// Why it takes so long, as the replicas tell it.
    fn reasons(statuses: &Reports) -> String {
        let mut text = String::from("still waiting for a quorum:");
        let is_down = |it: &Status| it.causes().contains(&Cause::AppDown);
        if statuses.present().any(is_down) {
            text.push_str(" the app may still be starting");
        }
        for (replica, status) in statuses.asked() {
            let reason = match status {
                None => "its sidecar does not respond; see its log".to_owned(),
                Some(status) if status.ready => continue,
                Some(status) => status.reasons.join(" "),
            };
            // Writing to a String cannot fail.
            let _ = write!(text, "\n  replica {replica}: {reason}");
        }
        if let Some(advice) = lost_body_advice(statuses) {
            let _ = write!(text, "\n  next: {advice}");
        } else if statuses.present().any(|status| !status.app.healthy) {
            text.push_str(
                "\n  next: wait while the app starts. If it has started, check that it listens on \
                 127.0.0.1, on the port in the PORT variable or in {port}, and that it responds to \
                 GET / or to its --health-path",
            );
        }
        text
    }
}

/// The status of the first `count` replicas of a run whose ports start at `port`.
pub(super) async fn statuses<T: DeserializeOwned + Send + 'static>(
    client: &HttpClient,
    port: u16,
    count: usize,
) -> Vec<Option<T>> {
    let page = |replica| {
        format!(
            "http://127.0.0.1:{}/status",
            gateway_port(port, replica) + 2
        )
    };
    let pages: Vec<Uri> = (0..count).filter_map(|it| page(it).parse().ok()).collect();
    ask(client, &pages, STATUS_TIMEOUT).await
}

/// Relative to the working directory where that is shorter.
fn shortened(path: &Path) -> PathBuf {
    let here = std::env::current_dir().unwrap_or_default();
    path.strip_prefix(&here).unwrap_or(path).to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_app_that_does_not_answer_is_first_taken_to_be_starting() {
        let answer = Status {
            reasons: vec![Cause::AppDown.to_string()],
            causes: Some(vec![Cause::AppDown]),
            ..Status::default()
        };
        let text = Watcher::reasons(&Reports::of_addresses(vec![Some(answer)]));
        let (first, _) = text.split_once('\n').unwrap();
        assert!(first.ends_with("may still be starting"), "{text}");
        assert!(text.contains("next: wait while"), "{text}");
        assert!(!Watcher::reasons(&Reports::of_addresses(vec![None])).contains("starting"));
    }
}
