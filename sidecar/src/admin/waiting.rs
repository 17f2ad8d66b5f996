//! The administration port of a replica that is not a member yet: alive, started, not ready.

use std::sync::Arc;

use byzantine_base::telemetry::status::{EnrolmentStatus, Fingerprint, Status};
use http::StatusCode;
use tokio::net::TcpListener;
use tokio::sync::watch;

use super::server::{Page, Pages, before_start, json, plain, serve};

/// Speaks for a replica that is not a member yet.
pub(crate) struct WaitingAdmin {
    /// `<name>.<namespace>.<domain>`: what it wants to be a member of.
    pub service: String,
    /// As which replica.
    pub replica: u8,
    /// How that goes.
    pub progress: watch::Receiver<EnrolmentStatus>,
}

impl WaitingAdmin {
    /// Serves until it is dropped; the port stays open for what comes then.
    pub(crate) async fn serve(self, fingerprint: Fingerprint, listener: &TcpListener) {
        serve(Arc::new((self, fingerprint)), listener).await;
    }

    fn status(&self) -> Status {
        let enrolment = self.progress.borrow().clone();
        Status {
            service: self.service.clone(),
            replica: self.replica,
            reasons: vec![enrolment.detail.clone()],
            enrolment: Some(enrolment),
            ..Status::default()
        }
    }
}

impl Pages for (WaitingAdmin, Fingerprint) {
    async fn page(&self, path: &str) -> Option<Page> {
        let (admin, fingerprint) = self;
        match path {
            "/status" => Some(json(&Status {
                fingerprint: fingerprint.clone(),
                ..admin.status()
            })),
            _ => admin.page(path).await,
        }
    }
}

impl Pages for WaitingAdmin {
    async fn page(&self, path: &str) -> Option<Page> {
        match path {
            "/configuration" => Some(plain(StatusCode::SERVICE_UNAVAILABLE, "not enrolled yet\n")),
            "/status" => Some(json(&self.status())),
            _ => before_start(path, &self.progress.borrow().detail),
        }
    }
}
