//! The settings of the operator's installation that affect the objects of every service.

use super::{digest, names};

/// The settings of the operator's installation, which are the same for all services.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Settings {
    /// The sidecar image of services that name none.
    pub sidecar_image: String,
    /// The names of the pull secrets that every replica's pod gets.
    pub sidecar_pull_secrets: Vec<String>,
    /// The image of `byz`, for the relays that the operator runs. Empty if the installation has none.
    pub relay_image: String,
    /// The name of the operator's own objects, its Service among them.
    pub operator: String,
    /// The namespace in which the operator runs.
    pub namespace: String,
    /// The CA certificates of the enrolment server, in PEM format.
    pub authority: String,
}

impl Settings {
    /// Identifies the operator's release: a digest of its version and of the settings that it puts
    /// into every pod.
    pub fn release(&self) -> String {
        let version = env!("CARGO_PKG_VERSION");
        let parts = [
            version,
            &self.sidecar_image,
            &self.relay_image,
            &self.enrolment_url(),
        ];
        digest::short(&serde_json::json!([parts, self.sidecar_pull_secrets]))
    }

    /// Where sidecars enrol.
    pub(crate) fn enrolment_url(&self) -> String {
        let (operator, namespace) = (&self.operator, &self.namespace);
        let port = names::ENROLMENT_PORT;
        format!("https://{operator}.{namespace}.svc:{port}")
    }
}
