//! The admin port across reconfigurations: each request goes to the newest configuration's pages.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use byzantine_base::telemetry::status::{
    AppVersionStatus, ConfigurationStatus, Fingerprint, Status,
};
use byzantine_base::telemetry::unix_milliseconds;
use byzantine_behavior::adopted;
use byzantine_determinism::timers::Agenda;
use byzantine_determinism::workers;
use byzantine_proof::Chain;
use byzantine_status::{BehaviorAdoption, CallingStatus, Cause, LedgerStatus};
use byzantine_store::directory_snapshots::Topic;
use byzantine_store::version_settings::{VersionSettings, how_to_confirm};
use byzantine_submission::voids::VoidView;
use http::StatusCode;
use tokio::net::TcpListener;
use tokio::sync::watch;

use super::server::{Page, Pages, json, plain, serve};
use super::{Admin, HeldDataReporter, LedgerReporter, launcher, outbound, voids};

/// How long a terminating pod keeps serving while kube-proxy removes it from the Service. A
/// connection that is routed to a pod that is gone hangs, instead of being refused.
const ENDPOINT_REMOVAL: Duration = Duration::from_secs(1);

/// The pages of one configuration.
pub(crate) struct ConfiguredAdmin {
    pub(crate) admin: Admin,
    pub(crate) ledger: LedgerReporter,
    pub(crate) held: HeldDataReporter,
    pub(crate) chain: Chain,
    pub(crate) member: bool,
    /// Whether the replica runs behind a Kubernetes Service.
    pub(crate) in_pod: bool,
    /// The app's page, if it gets the agreed time and randomness.
    pub(crate) app_page: Option<PathBuf>,
    pub(crate) blocks_replays: bool,
    pub(crate) warnings: Vec<&'static str>,
    pub(crate) version: watch::Receiver<AppVersionStatus>,
    pub(crate) fingerprint: Fingerprint,
    pub(crate) settings: Arc<VersionSettings>,
    pub(crate) voids: watch::Receiver<VoidView>,
}

impl ConfiguredAdmin {
    /// Serves until it is dropped.
    pub(crate) async fn serve(current: watch::Receiver<Arc<Self>>, listener: TcpListener) {
        let page = current.borrow().app_page.clone();
        let refusals = async {
            match &page {
                Some(page) => outbound::log_refusals(page).await,
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            () = serve(Arc::new(current), &listener) => {}
            () = refusals => {}
        }
    }

    /// A delay during a switch would only prolong the pause.
    fn awaits_endpoint_removal(&self) -> bool {
        let (ready, _) = self.admin.reporter.readiness(&self.admin.snapshot.borrow());
        self.in_pod && ready && self.chain.current().switch().is_none()
    }

    fn ledger(&self) -> LedgerStatus {
        let (reporter, is_unconfirmed) = (&self.admin.reporter, self.unconfirmed().is_some());
        self.ledger
            .status(&reporter.ledger, &reporter.snapshots, is_unconfirmed)
    }

    /// The label of a conversion that keeps the history.
    fn unconfirmed(&self) -> Option<&str> {
        let first_bodies = self.admin.reporter.ledger.first_bodies();
        self.settings.unconfirmed(&self.chain, first_bodies)
    }

    fn voids(&self) -> Page {
        let now = unix_milliseconds().max(self.admin.reporter.ledger.time().0);
        json(&voids::status(
            &self.voids.borrow(),
            self.chain.current().membership(),
            now,
        ))
    }

    fn note_conversion(&self, status: &mut Status) {
        let Some((label, directory)) = self.unconfirmed().zip(status.directory.as_mut()) else {
            return;
        };
        let text = format!(
            "the conversion from Memory is not confirmed, so no request is pruned. {}",
            how_to_confirm(label).trim_end_matches('.')
        );
        directory.unconfirmed_conversion = Some(label.to_owned());
        directory.warnings.push(text.clone());
        status.past.trouble.get_or_insert(text);
    }

    fn no_reader(&self) -> Option<Cause> {
        let store = self.admin.reporter.snapshots.directories()?;
        let ready = self.admin.telemetry.metrics().readers_ready.get();
        (ready == 0 && store.has_warning(Topic::ReaderStart)).then_some(Cause::NoReader)
    }

    fn status(&self) -> Status {
        let (admin, current) = (&self.admin, self.chain.current());
        let snapshot = admin.snapshot.borrow().clone();
        let health = admin.reporter.health.borrow().clone();
        let mut status = admin.reporter.status(&snapshot, health, &admin.telemetry);
        // For a moment, the snapshot is still that of the configuration before.
        let digest = current.digest().to_string();
        let is_later =
            |it: &BehaviorAdoption| adopted(status.behavior, Some(it.target)) != status.behavior;
        status.behavior_adoption = snapshot.adoption.filter(is_later);
        status.configuration = Some(ConfigurationStatus {
            number: current.number(),
            epoch: current.membership().epoch(),
            app: current.app().to_owned(),
            start: self.chain.start(),
            member: self.member,
            paused_for: current.switch().map(|it| it.version.clone()),
            successor: snapshot.successor.filter(|it| it.digest != digest),
            digest,
            text: String::new(),
        });
        status.app_version = Some(self.version.borrow().clone());
        status.library = self.settings.library().number();
        status.fingerprint.clone_from(&self.fingerprint);
        if let Some(next) = self.settings.next_secret() {
            status.fingerprint.insert("nextSecret".to_owned(), next);
        }
        self.note_conversion(&mut status);
        status
            .reasons
            .extend(self.app_page.as_deref().and_then(launcher::warning));
        status.ledger = Some(self.ledger());
        let page = self.app_page.as_deref();
        if let Some(outbound) = page.map(|it| outbound::status(it, self.blocks_replays)) {
            outbound::explain_mismatch(&mut status, &outbound);
            status.outbound = Some(outbound);
        }
        status
            .causes
            .get_or_insert_default()
            .extend(self.no_reader());
        status.recent_calls = Some(admin.telemetry.recent_calls());
        status.differences = Some(admin.telemetry.differences());
        status.calling = current.outcalls().map(|agreed| {
            let mut it = CallingStatus {
                relay_key: agreed.relay().to_base64(),
                ..CallingStatus::default()
            };
            (it.paths, it.upstreams) = (agreed.paths().to_vec(), agreed.upstreams().to_vec());
            it
        });
        status.outcalls = admin.telemetry.outcalls();
        status.schedules = admin.telemetry.schedules();
        status.warnings = self.warnings.iter().copied().map(str::to_owned).collect();
        if page.is_some_and(workers::are_several) {
            let text = format!("{}: {}", workers::PROBLEM, workers::ADVICE);
            status.warnings.push(text);
        }
        let trouble = page.and_then(|it| Agenda::at(it).trouble());
        status.warnings.extend(trouble.map(|it| it.to_string()));
        status
    }
}

impl Pages for watch::Receiver<Arc<ConfiguredAdmin>> {
    async fn page(&self, path: &str) -> Option<Page> {
        let current = Arc::clone(&self.borrow());
        match path {
            "/status" => {
                let (mut status, reporter) = (current.status(), &current.admin.reporter);
                let (ledger, snapshots) = (&reporter.ledger, &reporter.snapshots);
                status.held = Some(current.held.status(ledger, snapshots, &status));
                Some(json(&status))
            }
            "/metrics" => {
                let metrics = current.admin.telemetry.metrics();
                metrics.set_status(&current.status());
                current.admin.page(path).await
            }
            "/voids" => Some(current.voids()),
            "/configuration" => Some(plain(StatusCode::OK, current.chain.current().to_text())),
            "/wait-for-drain" if current.awaits_endpoint_removal() => {
                tokio::time::sleep(ENDPOINT_REMOVAL).await;
                current.admin.page(path).await
            }
            _ => current.admin.page(path).await,
        }
    }
}
