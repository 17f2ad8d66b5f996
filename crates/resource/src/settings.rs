//! What a sidecar's configuration takes from a manifest, here and on Kubernetes.

use serde_json::{Value, json};

use crate::http::Http;
use crate::spec::Spec;

impl Spec {
    /// The parts `app`, `http`, `consensus`, `proofs` and `storage` of a sidecar's configuration,
    /// without addresses, and what the manifest sets of `directory`.
    /// `http` may be older than the spec's: it changes for all replicas at once
    /// or not at all.
    pub fn sidecar_settings(&self, http: &Http) -> Value {
        let (app, consensus) = (&self.app, &self.consensus);
        let mut settings = json!({
            "app": {
                "healthPath": app.health_path,
                "timeout": app.timeout,
                "concurrentReads": app.concurrent_reads,
                "state": {
                    "type": app.state.kind,
                    "appliedPath": app.state.applied_path,
                    "snapshotPath": app.state.snapshot_path,
                },
            },
            "http": {
                "maxBodyBytes": http.max_body_bytes,
                "keyRetention": http.key_retention,
                "dropRequestHeaders": http.drop_request_headers,
                "dropResponseHeaders": http.drop_response_headers,
                "unorderedPaths": http.unordered_paths,
                "corsAllowOrigins": self.http.cors.allow_origins,
            },
            "consensus": {
                "requestTimeout": consensus.request_timeout,
                "checkpointInterval": consensus.checkpoint_interval,
                "clockBound": consensus.clock_bound,
            },
            "proofs": {"transport": self.proofs.transport},
            "storage": {"keepBodies": self.storage.ledger.keep_bodies},
        });
        // Only when set: sidecars of earlier releases refuse fields that they do not know.
        if let Some(replay) = app.state.replay {
            settings["replay"] = json!(replay);
        }
        if !app.read_only_paths.is_empty() {
            settings["app"]["readOnlyPaths"] = json!(app.read_only_paths);
        }
        if app.tentative_execution {
            settings["app"]["tentativeExecution"] = json!(true);
        }
        if http.public_ledger {
            settings["http"]["publicLedger"] = json!(true);
        }
        if !app.state.exclude.is_empty() {
            settings["directory"]["exclude"] = json!(app.state.exclude);
        }
        if let Some(calls) = app.state.restart_every {
            settings["directory"]["restartEvery"] = json!(calls);
        }
        if http.client_signatures {
            settings["http"]["clientSignatures"] = json!(true);
        }
        if !http.hosts.is_empty() {
            settings["http"]["hosts"] = json!(http.hosts);
        }
        settings
    }
}
