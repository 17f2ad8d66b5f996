//! The consent to random numbers that a restore or a recovery gives out a second time.
//!
//! An app draws random numbers in advance. Its replay ends with those that lost requests have used,
//! unless the app then restarts with a new key.

use byzantine_cli_base::output::{self, prompt};
#[cfg(target_os = "linux")]
use byzantine_config::{Config, StateKind};
use clap::Args;
use serde_json::Value;

use crate::error::CliError;
use crate::kubernetes::kubectl::failure;

const RISK: &str = "new requests can get the random numbers of lost ones, so a new user can get \
    another user's token";

/// The option that gives the consent in advance.
#[derive(Debug, Clone, Copy, Args)]
pub(crate) struct RandomnessConsent {
    /// Go on although new requests can get the random numbers, and so the tokens, of lost ones
    #[arg(long)]
    accept_repeated_randomness: bool,
}

/// An app whose replay can repeat the random numbers that it was provided with.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Replayed {
    /// Whether it has snapshots, without which the secret cannot be rotated.
    can_rotate: bool,
}

impl Replayed {
    /// The app of a `ByzantineService`, if it is one.
    pub(crate) fn of_resource(resource: &Value) -> Option<Self> {
        let app = &resource["spec"]["app"];
        let (kind, has_snapshots) = (
            app["state"]["type"].as_str(),
            app["state"]["snapshotPath"].is_string(),
        );
        let is_provided = app["determinism"] != "Own";
        (is_provided && matches!(kind, Some("Memory" | "Directory"))).then(|| Self {
            can_rotate: has_snapshots || kind == Some("Directory"),
        })
    }

    /// The app of a sidecar, if it is one.
    #[cfg(target_os = "linux")]
    pub(crate) fn of_config(config: &Config) -> Option<Self> {
        let state = &config.app.state;
        let is_replayed = matches!(state.kind, StateKind::Memory | StateKind::Directory);
        (is_replayed && config.app.determinism.is_some()).then(|| Self {
            can_rotate: state.snapshot_path.is_some() || state.kind == StateKind::Directory,
        })
    }

    const fn remedy(self) -> &'static str {
        if self.can_rotate {
            "rotate the secret before clients return: raise spec.app.secretGeneration or \
             --secret-generation, and under `byz run` add --switch"
        } else {
            "treat what the app issues next as known to other users; without snapshots, its secret \
             cannot be rotated"
        }
    }

    /// Reminds the user of the risk that was accepted.
    pub(crate) fn remind(self) {
        output::print(format_args!("Since {RISK}, {}.", self.remedy()));
    }
}

impl RandomnessConsent {
    /// Refuses to go on with a `repeating` app, unless the option is given or the user is asked and
    /// agrees. `again` is how the command is run again.
    pub(crate) fn check(
        self,
        repeating: Option<Replayed>,
        may_ask: bool,
        again: &str,
    ) -> Result<(), CliError> {
        let Some(app) = repeating.filter(|_| !self.accept_repeated_randomness) else {
            return Ok(());
        };
        if may_ask && prompt::confirm(&format!("Go on, although {RISK}?"), None) == Some(true) {
            return Ok(());
        }
        Err(failure(
            RISK,
            format!(
                "run {again} with --accept-repeated-randomness, and {}",
                app.remedy()
            ),
        ))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_an_app_that_replays_provided_randomness_needs_the_consent() {
        let snapshots = json!({"type": "Memory", "snapshotPath": "/state"});
        for (app, can_rotate) in [
            (json!({}), None),
            (
                json!({"state": {"type": "Durable"}, "determinism": "Provided"}),
                None,
            ),
            (
                json!({"state": {"type": "Memory"}, "determinism": "Own"}),
                None,
            ),
            (json!({"state": {"type": "Memory"}}), Some(false)),
            (json!({"state": snapshots}), Some(true)),
            (json!({"state": {"type": "Directory"}}), Some(true)),
        ] {
            let found = Replayed::of_resource(&json!({"spec": {"app": app}}));
            assert_eq!(found.map(|app| app.can_rotate), can_rotate, "{app}");
            for accept_repeated_randomness in [false, true] {
                let consent = RandomnessConsent {
                    accept_repeated_randomness,
                };
                let is_refused = consent.check(found, false, "this again").is_err();
                assert_eq!(is_refused, found.is_some() && !accept_repeated_randomness);
            }
        }
    }
}
