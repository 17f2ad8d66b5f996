//! The `byz run` command and the manifest for an app that passed.
//!
//! Both are made from one list, [`service_settings`].

use std::collections::BTreeMap;

use byzantine_host::app::options::StateOption;
use byzantine_resource::{Application, Http};
use serde_json::{Value, json};

use super::{Report, manifest};
use crate::commands::doctor::given_manifest::GivenManifest;
use crate::commands::doctor::problem::Kind;
use crate::commands::doctor::run::settings::Settings;
use crate::commands::doctor::{DoctorArguments, shell};
use crate::local::settings::{Setting, set};

/// How to run the app. Each part is the text, or the reason why there is none.
pub(crate) struct Recommendation {
    pub(crate) command: Result<String, String>,
    pub(crate) manifest: Result<String, String>,
    /// For a user who has given a manifest: the fields to set in that one.
    pub(crate) changes: Option<BTreeMap<&'static str, Value>>,
}

const UNREADY: &str = "no replica would be ready, because the health check fails; give a path that \
    returns 2xx with --health-path";

/// A field of the manifest, and its value.
type Field = (&'static str, Value);

/// The fields that differ from the defaults: those that the doctor recommends, and those that the
/// user gave.
fn service_settings(
    arguments: &DoctorArguments,
    settings: &Settings,
    report: &Report,
) -> Vec<Field> {
    let (choice, defaults) = (&report.choice, Application::new(""));
    let mut all = vec![("spec.app.state.type", json!(choice.state))];
    if settings.determinism != choice.state.default_determinism() {
        all.push(("spec.app.determinism", json!(settings.determinism)));
    }
    if choice.state == StateOption::Directory {
        all.push(("spec.app.state.logs", json!(report.logs)));
    }
    if report.is_crash_safe() || settings.is_crash_safe {
        all.push(("spec.app.state.crashSafe", json!(true)));
    }
    if settings.timing.agreed_timing {
        all.push(("spec.app.agreedTiming", json!(true)));
    }
    // Reuse has a risk that only the user can accept, so it is set only if the user gave it.
    if settings.is_reuse_declared && report.reuse.is_advised() {
        all.push(("spec.app.connections", json!("Reuse")));
    }
    all.extend(arguments.opt_outs.enabled());
    let direct = settings.outbound.direct;
    all.extend(direct.map(|it| ("spec.outbound.direct", json!(it))));
    // Replays are blocked even if no connection was seen: other requests may make one.
    if settings.blocks_replays() && !settings.refuses_direct() {
        all.push(("spec.outbound.replays", json!("Block")));
    }
    let ports = &settings.outbound.database_ports;
    all.push(("spec.outbound.databasePorts", json!(ports)));
    if report.history.is_bounded {
        all.push(("spec.storage.ledger.history", json!("Bounded")));
    }
    all.push(("spec.http.readPaths", json!(settings.read_paths)));
    all.push(("spec.http.unorderedPaths", json!(settings.unordered_paths)));
    // Readers are never recommended unasked: the doctor sees only some of an app's caches.
    let readers = &settings.readers;
    if readers.is_asked() {
        all.push(("spec.app.readers", json!(readers.count)));
    }
    all.push(("spec.app.readOnlyPaths", json!(readers.read_only_paths)));
    if let Some(path) = &arguments.health_path {
        all.push(("spec.app.healthPath", json!(path)));
    }
    if let Some(host) = &arguments.host {
        all.push(("spec.http.hosts", json!([host.to_ascii_lowercase()])));
    }
    if settings.max_body_bytes as u64 != Http::DEFAULT_MAX_BODY_BYTES {
        all.push(("spec.http.maxBodyBytes", json!(settings.max_body_bytes)));
    }
    let names = arguments.drop_response_header.iter();
    let names = names.map(|name| name.to_ascii_lowercase()).collect();
    all.push(("spec.http.dropResponseHeaders", names));
    if json!(arguments.timeout.to_string()) != json!(defaults.timeout) {
        let timeout = format!("{}ms", settings.timeout.as_millis());
        all.push(("spec.app.timeout", json!(timeout)));
    }
    all.retain(|(_, value)| *value != json!([]));
    all
}

impl Recommendation {
    /// Returns `None` if a problem must be fixed first. An event stream does not count, because
    /// many clients work without one.
    pub(crate) fn new(
        arguments: &DoctorArguments,
        settings: &Settings,
        report: &Report,
    ) -> Option<Self> {
        let mut problems = report.problems.iter();
        if problems.any(|problem| problem.kind != Kind::EventStream) {
            return None;
        }
        let all = service_settings(arguments, settings, report);
        if let Some(given) = &arguments.given {
            return Some(Self::of_given(given, arguments, report, all));
        }
        let local = with(manifest::local(), &all);
        let checked = if report.choice.state == StateOption::Durable {
            Err("a durable app needs its --applied-path, which the doctor does not know".to_owned())
        } else if report.is_unready {
            Err(UNREADY.to_owned())
        } else {
            manifest::check(&local.to_string())
        };
        let (state, words) = (report.choice.state, &arguments.command);
        let mut whole = with(manifest::for_pods(words, state, settings.determinism), &all);
        whole["spec"]["app"]["local"]["command"] = json!(words);
        let text = manifest::yaml(&whole);
        let manifest = checked.clone().and_then(|()| manifest::check(&text));
        Some(Self {
            command: checked.map(|()| command(arguments, &all, &local)),
            manifest: manifest.map(|()| text),
            changes: None,
        })
    }

    fn of_given(
        given: &GivenManifest,
        arguments: &DoctorArguments,
        report: &Report,
        mut fields: Vec<Field>,
    ) -> Self {
        fields.retain(|(field, value)| !given.has(field, value));
        let mut words = vec!["-f".to_owned(), given.path.display().to_string()];
        if let Some(name) = &arguments.name {
            words.extend(["--name".to_owned(), name.clone()]);
        }
        words.extend(arguments.project.words());
        if !given.has_command {
            words.push("--".to_owned());
            words.extend_from_slice(&arguments.command);
        }
        Self {
            command: if report.is_unready {
                Err(UNREADY.to_owned())
            } else {
                Ok(format!("byz run {}", shell::line(&words)))
            },
            manifest: Err("one was given".to_owned()),
            changes: Some(fields.into_iter().collect()),
        }
    }
}

fn with(mut manifest: Value, fields: &[Field]) -> Value {
    for (field, value) in fields {
        set(&mut manifest, field, value.clone());
    }
    manifest
}

/// The options that set these fields, if each has one.
fn options(fields: &[Field]) -> Option<Vec<String>> {
    let mut words = Vec::new();
    for (field, value) in fields {
        let setting = Setting::of_field(field)?;
        for argument in setting.arguments(value) {
            words.push(setting.flag.to_owned());
            words.extend(argument);
        }
    }
    Some(words)
}

/// Builds the `byz run` command. If a setting has no flag, the command pipes in the manifest
/// `local` instead.
fn command(arguments: &DoctorArguments, fields: &[Field], local: &Value) -> String {
    let (start, mut words) = if let Some(words) = options(fields) {
        ("byz run".to_owned(), words)
    } else {
        let manifest = shell::line(&[local.to_string()]);
        (format!("printf %s {manifest} | byz run -f -"), Vec::new())
    };
    words.extend(arguments.project.words());
    words.push("--".to_owned());
    words.extend_from_slice(&arguments.command);
    format!("{start} {}", shell::line(&words))
}
