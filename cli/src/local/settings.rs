//! The settings that `byz run` has an option for: the flag, the manifest field, and what a restart
//! does without the flag.

#[cfg(test)]
mod reference;

use serde_json::Value;

use Condition::{Directory, Readers, SameSize, SameState};
use Form::{Additive, Job, Pattern, Word};
use Restart::{
    Always, Forgotten, Recorded, UntilAllowed, UntilFalse, UntilReconfigured, UntilReset,
    WhileBounded,
};

/// Messages name options in this order, and a condition sees the values of the rows above it.
#[rustfmt::skip]
pub(crate) const SETTINGS: &[Setting] = &[
    row("--name", "metadata.name", Recorded),
    row("--state", "spec.app.state.type", Recorded).form(Word),
    row("--restart-every", "spec.app.state.restartEvery", Recorded).when(Directory),
    row("--applied-path", "spec.app.state.appliedPath", Recorded).when(SameState),
    row("--determinism", "spec.app.determinism", Recorded).when(SameState).form(Word),
    row("--crash-safe", "spec.app.state.crashSafe", Recorded).when(Readers),
    row("--readers", "spec.app.readers", Recorded).when(Readers),
    row("--read-only-path", "spec.app.readOnlyPaths", Recorded).when(Readers).form(Pattern),
    row("--public-ledger", "spec.http.publicLedger", Recorded),
    row("--history", "spec.storage.ledger.history", Recorded).form(Word),
    row("--restart-at-most", "spec.app.state.restartAtMost", Recorded).when(Directory),
    row("--secret-generation", "spec.app.secretGeneration", Recorded),
    row("--connections", "spec.app.connections", Recorded).form(Word),
    row("--outbound-direct", "spec.outbound.direct", Recorded).form(Word),
    row("--compare-path", "spec.rollout.comparePaths", Recorded),
    row("--read-path", "spec.http.readPaths", Recorded).form(Pattern).reset("--no-read-paths"),
    row("--schedule", "spec.schedules", Recorded).form(Job).reset("--no-schedules"),
    row("--faults", "spec.faultTolerance", UntilReconfigured).when(SameSize),
    row("--replicas", "spec.replicas", UntilReconfigured).when(SameSize),
    row("--host", "spec.http.hosts", UntilReconfigured),
    row("--cors-origin", "spec.http.cors.allowOrigins", UntilReconfigured).form(Pattern),
    row("--client-signatures", "spec.http.clientSignatures", UntilReconfigured),
    row("--agreed-timing", "spec.app.agreedTiming", UntilReconfigured),
    row("--outbound-replays", "spec.outbound.replays", UntilAllowed).form(Word),
    row("--database-port", "spec.outbound.databasePorts", UntilAllowed),
    row("--own-ports", "spec.app.local.ownPorts", UntilFalse),
    row("--own-pids", "spec.app.local.ownPids", UntilFalse),
    row("--shared-home", "spec.app.local.sharedHome", UntilFalse),
    row("--shared-path", "spec.app.local.sharedPaths", UntilReset).reset("--no-shared-paths"),
    row("--max-body-bytes", "spec.http.maxBodyBytes", Always),
    row("--archive", "spec.storage.ledger.archive", WhileBounded).reset("--no-archive"),
    row("--health-path", "spec.app.healthPath", Forgotten),
    row("--tentative-execution", "spec.app.tentativeExecution", Forgotten),
    row("--exact-snapshots", "spec.app.state.exactSnapshots", Forgotten),
    row("--replay", "spec.app.state.replay", Forgotten).form(Word),
    row("--state-exclude", "spec.app.state.exclude", Forgotten).when(Directory).form(Additive),
    row("--state-logs", "spec.app.state.logs", Forgotten).when(Directory).form(Additive),
    row("--stop-grace", "spec.app.state.stopGrace", Forgotten).when(Directory),
    row("--max-pause", "spec.rollout.maxPause", Forgotten),
    row("--confirm-conversion", CONFIRMATION, Forgotten).when(Directory),
];

const CONFIRMATION: &str = "metadata.annotations[byzantine.dev/confirm-conversion]";

/// A field of the manifest and its option.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Setting {
    pub(crate) flag: &'static str,
    /// The path, as a [`Problem`](byzantine_resource::Problem) has it.
    pub(crate) field: &'static str,
    pub(crate) restart: Restart,
    pub(crate) condition: Option<Condition>,
    pub(crate) form: Option<Form>,
    /// The flag that gives the field its default.
    pub(crate) reset: Option<&'static str>,
}

/// What a restart does if it omits the option, and its manifest does not set the field.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Restart {
    /// Uses the default. Omitting `--state-exclude` or `--replay report` must end its effect.
    Forgotten,
    /// Uses the recorded value, if options alone describe the service.
    Recorded,
    /// The same, except with `--reconfigure`.
    UntilReconfigured,
    /// Uses the recorded value with provided determinism, unless it has `--outbound-replays allow`.
    /// A start replays at once, so a warning would come after the app had repeated its calls.
    UntilAllowed,
    /// Uses a recorded `true`, because the responses that a start replays may depend on it.
    UntilFalse,
    /// Uses the recorded list, for the same reason.
    UntilReset,
    /// Uses the recorded value, without a note.
    Always,
    /// Uses the recorded directory, which takes the place of the field's claim, so that no entry is
    /// deleted without a copy.
    WhileBounded,
}

/// When a recorded value still applies.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Condition {
    /// The state is a directory. No other app has the setting.
    Directory,
    /// That too, and the serving version has readers, which `--readers 0` does not end.
    Readers,
    /// The state type is the recorded one, or one that a switch can change it to.
    SameState,
    /// No given number asks for another size.
    SameSize,
}

/// How the option's value differs from the field's.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Form {
    /// It is typed as [`word`] spells it.
    Word,
    /// It is typed in quotes, which keep a shell from expanding it.
    Pattern,
    /// It is added to the manifest's list. Other options replace the field.
    Additive,
    /// It is a schedule. No note names those, since `byz reconfigure` may have replaced them.
    Job,
}

impl Setting {
    /// The setting of a field, or of an item of its list.
    pub(crate) fn of_field(path: &str) -> Option<&'static Self> {
        SETTINGS.iter().find(|it| {
            let rest = path.strip_prefix(it.field);
            rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('['))
        })
    }

    /// The value for the field, if the option was given. `options` has them by their long names.
    pub(crate) fn given(&self, options: &Value) -> Option<Value> {
        let option = |flag: &str| &options[flag.trim_start_matches('-')];
        match option(self.flag) {
            _ if self.reset.is_some_and(|it| option(it) == true) => Some(Value::Null),
            Value::Null => None,
            Value::Bool(false) if self.restart != UntilFalse => None,
            Value::Array(items) if items.is_empty() => None,
            value => Some(value.clone()),
        }
    }

    /// The argument of each use of the flag that gives the field this value. A switch has none.
    pub(crate) fn arguments(&self, value: &Value) -> Vec<Option<String>> {
        match value {
            Value::Array(items) => items.iter().flat_map(|it| self.arguments(it)).collect(),
            Value::Bool(_) => vec![None],
            Value::String(name) if self.form == Some(Word) => vec![Some(word(name))],
            Value::String(text) => vec![Some(text.clone())],
            other => vec![Some(other.to_string())],
        }
    }

    const fn when(mut self, condition: Condition) -> Self {
        self.condition = Some(condition);
        self
    }

    const fn form(mut self, form: Form) -> Self {
        self.form = Some(form);
        self
    }

    const fn reset(mut self, flag: &'static str) -> Self {
        self.reset = Some(flag);
        self
    }
}

const fn row(flag: &'static str, field: &'static str, restart: Restart) -> Setting {
    Setting {
        flag,
        field,
        restart,
        condition: None,
        form: None,
        reset: None,
    }
}

/// An enumerated value of a manifest as an option spells it: `per-call` for `PerCall`.
pub(crate) fn word(name: &str) -> String {
    let hyphenated = name.char_indices().flat_map(|(index, letter)| {
        let hyphen = (index > 0 && letter.is_ascii_uppercase()).then_some('-');
        hyphen.into_iter().chain([letter.to_ascii_lowercase()])
    });
    hyphenated.collect()
}

/// A field of a manifest, or null.
pub(crate) fn get<'a>(manifest: &'a Value, field: &str) -> &'a Value {
    names(field).iter().fold(manifest, |it, name| &it[name])
}

/// Sets a field of a manifest. Null removes it.
pub(crate) fn set(manifest: &mut Value, field: &str, value: Value) {
    let mut names = names(field);
    let last = names.pop().expect("a path has at least one name");
    let section = names.iter().fold(manifest, |it, name| &mut it[name]);
    section[last] = value;
    if let Some(fields) = section.as_object_mut().filter(|it| it[last].is_null()) {
        fields.remove(last);
    }
}

/// A key in brackets may contain dots.
fn names(field: &str) -> Vec<&str> {
    let (path, key) = field.split_once('[').unwrap_or((field, ""));
    path.split('.').chain(key.strip_suffix(']')).collect()
}
