//! The settings that belong to an app version, so that only a switch changes them.

use byzantine_config::{ReaderPaths, Seal};
use byzantine_resource::{Application, State};

/// How a version keeps its state, which requests its readers serve, and which secret it has.
#[derive(Clone, Debug, PartialEq)]
pub struct Settings {
    /// `spec.app.state`.
    pub state: State,
    /// `spec.app.secretGeneration`.
    pub secret_generation: u64,
    /// The requests that run on readers, if `spec.app.readers` is not 0.
    pub reader_paths: Option<ReaderPaths>,
}

impl Settings {
    /// The settings that a manifest states.
    pub fn of(app: &Application) -> Self {
        Self {
            state: app.state.clone(),
            secret_generation: app.secret_generation,
            reader_paths: app.reader_paths(),
        }
    }

    /// Their seal, with the secret that has this fingerprint.
    pub fn seal(&self, secret: &str) -> Seal {
        let every = self.state.restart_every;
        let every = every.unwrap_or(State::DEFAULT_RESTART_EVERY);
        Seal::new(self.state.kind.into(), secret)
            .restarting(every, self.state.restart_at_most)
            .reading(self.reader_paths.as_ref())
    }

    /// Whether they ask for a later secret than `old` has. No version returns to an earlier one.
    pub const fn rotates(&self, old: &Self) -> bool {
        self.secret_generation > old.secret_generation
    }

    /// Whether the two have the same state type, restart rule and paths of readers.
    pub fn keeps_state_as(&self, other: &Self) -> bool {
        self.seal("") == other.seal("")
    }

    /// Whether only a switch leads from `old` to them.
    pub fn need_switch(&self, old: &Self) -> bool {
        self.rotates(old) || !self.keeps_state_as(old)
    }

    /// Rule 68: whether their version needs a seal if it follows the one with `old` and that label.
    pub fn need_seal(&self, old: &Self, label: &str) -> bool {
        self.need_switch(old) || Seal::of_label(label).is_some()
    }
}
