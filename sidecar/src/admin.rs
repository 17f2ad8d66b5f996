//! The administration port: metrics, health and status. Read-only, since anyone may reach it.

mod current;
mod excerpts;
mod held_data;
mod launcher;
mod ledger;
mod opening;
mod outbound;
mod report;
mod server;
mod voids;
mod waiting;

use std::sync::Arc;
use std::time::Duration;

use byzantine_base::telemetry::Telemetry;
pub(crate) use current::ConfiguredAdmin;
pub(crate) use excerpts::Excerpts;
pub(crate) use held_data::HeldDataReporter;
use http::StatusCode;
pub(crate) use ledger::LedgerReporter;
pub(crate) use opening::{serve_unready, while_opening};
pub(crate) use report::Reporter;
use server::{Page, Pages, json, page, plain};
use tokio::sync::watch;
pub(crate) use waiting::WaitingAdmin;

use crate::driver::Snapshot;

/// How long `/wait-for-drain` waits at most.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(20);

/// A driver that has not looked around for so long hangs.
const HANGS: Duration = Duration::from_secs(30);

/// The administration server.
pub(crate) struct Admin {
    /// Where the status comes from.
    pub reporter: Reporter,
    /// Metrics and observations.
    pub telemetry: Arc<Telemetry>,
    /// Where the replica stands.
    pub snapshot: watch::Receiver<Snapshot>,
}

impl Admin {
    fn metrics(&self) -> Page {
        if let Some(directory) = self.reporter.directory() {
            self.telemetry.metrics().set_directory(&directory);
        }
        match self.telemetry.metrics().to_text() {
            Ok(text) => page(StatusCode::OK, "text/plain; version=0.0.4", text),
            Err(error) => {
                let text = format!("cannot encode the metrics: {error}\n");
                plain(StatusCode::INTERNAL_SERVER_ERROR, text)
            }
        }
    }

    fn alive(&self) -> Page {
        let taken = self.snapshot.borrow().taken;
        if taken.is_some_and(|taken| taken.elapsed() > HANGS) {
            let text = "the driver is not responding, possibly because of its disk; restart \
                        this sidecar\n";
            plain(StatusCode::SERVICE_UNAVAILABLE, text)
        } else {
            plain(StatusCode::OK, "alive\n")
        }
    }

    fn app_alive(&self) -> Page {
        match self.reporter.app_to_restart() {
            Some(cause) => plain(StatusCode::SERVICE_UNAVAILABLE, cause + "\n"),
            None => plain(StatusCode::OK, "alive\n"),
        }
    }

    fn ready(&self) -> Page {
        let (ready, reasons) = self.reporter.readiness(&self.snapshot.borrow());
        let (status, first) = if ready {
            (StatusCode::OK, "ready")
        } else {
            (StatusCode::SERVICE_UNAVAILABLE, "not ready")
        };
        let lines: Vec<&str> = std::iter::once(first)
            .chain(reasons.iter().map(|it| it.text.as_str()))
            .collect();
        plain(status, lines.join("\n") + "\n")
    }

    fn status(&self) -> Page {
        let (snapshot, health) = (
            self.snapshot.borrow(),
            self.reporter.health.borrow().clone(),
        );
        let status = self.reporter.status(&snapshot, health, &self.telemetry);
        json(&status)
    }

    /// Only observes: what takes the pod down asks here when nobody waits any more.
    async fn drained(&self) -> Page {
        let mut snapshot = self.snapshot.clone();
        let drained = snapshot.wait_for(|snapshot| snapshot.awaited == 0);
        let text = match tokio::time::timeout(DRAIN_TIMEOUT, drained).await {
            Ok(_) => "drained\n",
            Err(_) => {
                "clients are still waiting; their requests were accepted, and a retry with \
                 the same key gets the response\n"
            }
        };
        plain(StatusCode::OK, text)
    }
}

impl Pages for Admin {
    async fn page(&self, path: &str) -> Option<Page> {
        match path {
            "/metrics" => Some(self.metrics()),
            "/livez" => Some(self.alive()),
            "/livez/app" => Some(self.app_alive()),
            "/readyz" => Some(self.ready()),
            "/status" => Some(self.status()),
            "/wait-for-drain" => Some(self.drained().await),
            _ => None,
        }
    }
}
