//! Digests of what all replicas of a service must share, for administrators to compare.
//!
//! Fingerprints of different releases are compared with each other, so the value of a part must
//! never change for the same input.

use byzantine_base::config::Behavior;
use byzantine_base::error::SidecarError;
use byzantine_base::telemetry::status::Fingerprint;
use byzantine_config::{Config, Connections};
use byzantine_determinism::Secret;
use byzantine_proof::Digest;
use byzantine_store::behavior_record;
use byzantine_store::restart_record;
use byzantine_store::version_settings::{seal_of, secret_fingerprint};

/// Hexadecimal digits of each digest. They detect mistakes, and authenticate nothing.
const DIGITS: usize = 16;

/// The fingerprint of a replica with this configuration. Changes nothing on disk.
///
/// # Errors
/// When the secret or the behavior version cannot be read.
pub(super) fn configured(config: &Config) -> Result<Fingerprint, SidecarError> {
    let secret = Secret::read(&config.app.secret)?;
    let seal = seal_of(config, &secret).to_string();
    let mut config = config.clone();
    config.directory = restart_record::settings(&config)?;
    let mut parts = of(&config, behavior_record::of(&config)?, &secret);
    parts.insert("seal".to_owned(), seal);
    // The operator turns readers on only if all sidecars report this part.
    let readers = config
        .reader_paths()
        .map(byzantine_config::ReaderPaths::fingerprint);
    parts.insert(
        "readers".to_owned(),
        readers.unwrap_or_else(|| "none".into()),
    );
    Ok(parts)
}

fn of(config: &Config, behavior: Behavior, secret: &Secret) -> Fingerprint {
    let start = config.app.determinism.as_ref().map(|it| it.start);
    let start = start.map_or_else(|| "none".to_owned(), |it| it.to_string());
    let http = behavior.http_settings(&config.http).to_string();
    let parts = [
        ("secret", secret_fingerprint(secret)),
        ("start", start),
        ("state", short(state(config).as_bytes())),
        ("http", short(http.as_bytes())),
    ];
    parts.map(|(name, value)| (name.to_owned(), value)).into()
}

/// The settings that decide when and how the app's state is captured.
fn state(config: &Config) -> String {
    let state = &config.app.state;
    let directory = config.directory.as_ref();
    let mut settings = serde_json::json!([
        state.kind,
        state.snapshot_path.is_some(),
        config.consensus.checkpoint_interval,
        directory.map(|it| (it.restart_every, &it.exclude)),
    ]);
    if let Some(directory) = directory.filter(|it| !it.logs.is_empty()) {
        settings = serde_json::json!([settings, directory.logs]);
    }
    if let Some(calls) = directory.and_then(|it| it.restart_at_most) {
        settings = serde_json::json!({"restartAtMost": calls, "others": settings});
    }
    if let Some(paths) = config.reader_paths() {
        settings = serde_json::json!({"readers": paths, "others": settings});
    }
    if config.connections != Connections::PerCall {
        settings = serde_json::json!({"connections": config.connections, "others": settings});
    }
    settings.to_string()
}

fn short(bytes: &[u8]) -> String {
    Digest::of(bytes).to_string()[..DIGITS].to_owned()
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn edited(secret: u8, edit: impl FnOnce(&mut Value)) -> Fingerprint {
        edited_of_version(Behavior::LATEST, secret, edit)
    }

    fn edited_of_version(
        behavior: Behavior,
        secret: u8,
        edit: impl FnOnce(&mut Value),
    ) -> Fingerprint {
        let mut file = json!({
            "membership": "m", "keys": "k", "data": "d", "peers": [],
            "listen": {"http": "[::]:1", "peer": "[::]:2", "admin": "[::]:3"},
            "app": {
                "address": "a:1", "secret": "s",
                "determinism": {"library": "l", "page": "p", "start": 7},
            },
        });
        edit(&mut file);
        let config = serde_json::from_value(file).unwrap();
        of(&config, behavior, &Secret::new([secret; 32]))
    }

    #[test]
    fn each_shared_setting_changes_its_own_part() {
        let differing = |other: Fingerprint| {
            let parts = edited(1, |_| {}).into_iter();
            let parts = parts.filter(|(name, value)| other[name] != *value);
            parts.map(|(name, _)| name).collect::<Vec<_>>()
        };
        assert_eq!(differing(edited(2, |_| {})), ["secret"]);
        let later = edited(1, |it| it["app"]["determinism"]["start"] = json!(8));
        assert_eq!(differing(later), ["start"]);
        let rarer = edited(1, |it| it["consensus"]["checkpointInterval"] = json!(256));
        assert_eq!(differing(rarer), ["state"]);
        let smaller = edited(1, |it| it["http"]["maxBodyBytes"] = json!(2048));
        assert_eq!(differing(smaller), ["http"]);
        let local = edited(1, |it| {
            it["peers"] = json!(["elsewhere:1"]);
            it["http"]["corsAllowOrigins"] = json!(["*"]);
        });
        assert_eq!(differing(local), [""; 0]);
    }

    #[test]
    fn the_restart_rule_is_part_of_the_state() {
        let state = |at_most: Option<u64>| {
            let directory =
                json!({"roots": [], "control": "c", "displaced": "d", "restartAtMost": at_most});
            edited(1, |it| it["directory"] = directory)["state"].clone()
        };
        assert_ne!(state(None), state(Some(50_000)));
        assert_ne!(state(Some(50_001)), state(Some(50_000)));
    }

    /// Old data: the sidecars of earlier releases compute these.
    #[test]
    fn the_values_are_stable_across_releases() {
        for (behavior, http) in [
            (Behavior::V2, "ba26feb24cffc2bf"),
            (Behavior::V8, "24caadc4d94dbb80"),
        ] {
            let recorded = json!({"http": http, "secret": "00f0538cef1798f0", "start": "7", "state": "ebc874b4b085b086"});
            assert_eq!(json!(edited_of_version(behavior, 1, |_| {})), recorded);
        }
    }
}
