//! Gives a restarted service the recorded values of the options that were omitted, by the rules in
//! [`SETTINGS`].

use std::path::{Path, PathBuf};

use byzantine_cli_base::files::paths::{DEFAULT_PARENT, SERVICE_FILE, SERVING_FILE};
use byzantine_cli_base::output;
use byzantine_host::app::opt_outs;
use byzantine_host::app::options::StateOption;
use byzantine_host::app::outbound::ReplaysOption;
use byzantine_resource::{
    Application, ByzantineService, Determinism, History, Http, OutboundDirect, State, StateType,
};
use clap::ValueEnum as _;
use serde_json::{Value, json};

use super::last_run::LastRun;
use super::options::{LOCAL_IMAGE, with};
use super::{RunArguments, creation};
use crate::local::settings::{self, Condition, Form, Restart, SETTINGS};
use crate::local::stored_fields::StoredFields;
use crate::local::timing::TimingOption;
use crate::local::versions::Description;
use crate::service::data::ServiceRecord;

/// What a data directory remembers for a run.
pub(super) struct Remembered<'a> {
    given: &'a RunArguments,
    /// The recorded settings, at their places in a manifest.
    recorded: ByzantineService,
    /// Whether options alone describe the service, and this run resumes it.
    is_described: bool,
}

impl<'a> Remembered<'a> {
    /// An unreadable record gives nothing here, and is reported when the directory is claimed.
    pub(super) fn read(given: &'a RunArguments, directory: &Path, last: &LastRun) -> Self {
        let mut recorded = ByzantineService::new("", Application::new(LOCAL_IMAGE));
        last.fields.clone().put(&mut recorded.spec);
        let mut is_described = false;
        if let Some(record) = ServiceRecord::read(directory).ok().filter(|_| !given.fresh) {
            recorded.spec.http = Http {
                read_paths: recorded.spec.http.read_paths,
                ..serde_json::from_str(&record.identity.http).unwrap_or_default()
            };
            if let Some(serving) = described_by_options(given, directory) {
                add_serving(&mut recorded, &record, serving);
                is_described = true;
            }
        }
        Self {
            given,
            recorded,
            is_described,
        }
    }

    /// Adds what only a run without a manifest gets, and says so.
    pub(super) fn complete(&self, service: &mut ByzantineService) {
        if !self.is_described {
            return;
        }
        let words = self.recall(service, Restart::Recorded).join(" ");
        if !words.is_empty() {
            output::note(format_args!("using the service's recorded {words}"));
        }
        let mut kept = service.clone();
        let words = self.recall(&mut kept, Restart::UntilReconfigured).join(" ");
        match (words.is_empty(), self.given.changes.reconfigure) {
            (true, _) => {}
            (false, true) => output::warn(format_args!(
                "--reconfigure removes {words} from the service, because it was not repeated"
            )),
            (false, false) => {
                output::note(format_args!(
                    "keeping {words} (a run with --reconfigure keeps only what it repeats)"
                ));
                *service = kept;
            }
        }
    }

    /// Adds the settings for the app's connections, and says so.
    pub(super) fn keep_outbound(&self, service: &mut ByzantineService) {
        let is_allowed = self.given.service.outbound.outbound_replays == Some(ReplaysOption::Allow);
        if is_allowed || service.spec.app.determinism() != Determinism::Provided {
            return;
        }
        let words = self.recall(service, Restart::UntilAllowed).join(" ");
        if !words.is_empty() {
            output::note(format_args!(
                "using the service's recorded {words} (--outbound-replays allow ends that)"
            ));
        }
    }

    /// Adds the other settings that a run with a manifest gets too.
    pub(super) fn keep_others(&self, service: &mut ByzantineService) {
        for flag in self.recall(service, Restart::UntilFalse) {
            opt_outs::note_recorded(&flag);
        }
        let words = self.recall(service, Restart::UntilReset).join(" ");
        if !words.is_empty() {
            output::note(format_args!(
                "using the service's recorded {words} (--no-shared-paths ends that)"
            ));
        }
        self.recall(service, Restart::Always);
    }

    /// Sets each omitted setting with this rule to its recorded value. Returns the options that have
    /// changed the service, as they would be typed.
    fn recall(&self, service: &mut ByzantineService, rule: Restart) -> Vec<String> {
        let (options, recorded) = (self.given.options(), json!(self.recorded));
        let mut typed = Vec::new();
        for setting in SETTINGS.iter().filter(|it| it.restart == rule) {
            let (flag, value) = (setting.flag, settings::get(&recorded, setting.field));
            let differs = |value| json!(with(service, setting.field, value)) != json!(service);
            let is_in_manifest = self.given.file.is_some() && differs(Value::Null);
            let is_omitted = setting.given(&options).is_none() && !is_in_manifest;
            let applies = setting.condition.is_none_or(|it| self.holds(it, service));
            if !is_omitted || !applies || value == false || !differs(value.clone()) {
                continue;
            }
            *service = with(service, setting.field, value.clone());
            for argument in setting.arguments(value) {
                match (setting.form, argument) {
                    (Some(Form::Job), _) => {}
                    (Some(Form::Pattern), Some(text)) => typed.push(format!("{flag} '{text}'")),
                    (_, Some(text)) => typed.push(format!("{flag} {text}")),
                    (_, None) => typed.push(flag.to_owned()),
                }
            }
        }
        typed
    }

    fn holds(&self, condition: Condition, service: &ByzantineService) -> bool {
        let (given, recorded) = (&self.given.service, &self.recorded.spec);
        let (state, earlier) = (service.spec.app.state.kind, recorded.app.state.kind);
        let is_replayed = |it| matches!(it, StateType::Memory | StateType::Directory);
        match condition {
            Condition::Directory => state == StateType::Directory,
            Condition::Readers => {
                state == StateType::Directory
                    && recorded.app.readers > 0
                    && given.readers != Some(0)
            }
            Condition::SameState => {
                state == earlier || (is_replayed(state) && is_replayed(earlier))
            }
            Condition::SameSize => {
                given.faults.is_none_or(|it| it == recorded.fault_tolerance)
                    && given
                        .replicas
                        .is_none_or(|it| it == recorded.replica_count())
            }
        }
    }
}

/// A run that forgets a service's `-f` or `--name` gets another `directory`, and so a new service.
pub(super) fn warn_of_second_service(given: &RunArguments, directory: &Path) {
    let is_named = given.file.is_some() || given.data.is_some() || given.service.name.is_some();
    if is_named || directory.join(SERVICE_FILE).exists() {
        return;
    }
    let others = std::fs::read_dir(DEFAULT_PARENT)
        .into_iter()
        .flatten()
        .flatten();
    let has_command = |path: &PathBuf| {
        ServiceRecord::read(path).is_ok_and(|it| it.identity.command == given.command)
    };
    if let Some(other) = others.map(|it| it.path()).filter(has_command).min() {
        output::warn(format_args!(
            "this run creates a second service in {}; the service in {} has the same command\n  \
             next: to resume that service, stop this run, and repeat the -f or --name that created it",
            directory.display(),
            other.display()
        ));
    }
}

/// The serving version, if options alone describe it and this run resumes it.
fn described_by_options(given: &RunArguments, directory: &Path) -> Option<Description> {
    if given.file.is_some() {
        return None;
    }
    let serving = Description::read(&directory.join(SERVING_FILE)).ok()??;
    // The service of a manifest must not start without it.
    if !serving.overrides.is_empty() || serving.app != as_options_describe(&serving.app) {
        return None;
    }
    // A corrected command line replaces a service that never served, without its mistake.
    (!creation::is_replaceable(directory)).then_some(serving)
}

/// `app` without the fields that only a manifest can set.
fn as_options_describe(app: &Application) -> Application {
    let timing = app.env.iter().filter(|it| **it == TimingOption::variable());
    Application {
        env: timing.cloned().collect(),
        health_path: app.health_path.clone(),
        read_only_paths: app.read_only_paths.clone(),
        tentative_execution: app.tentative_execution,
        determinism: app.determinism,
        state: State {
            snapshot_path: None,
            ..app.state.clone()
        },
        ..Application::new(LOCAL_IMAGE)
    }
}

/// Adds the settings that the service has, since the last run may have asked for a version that was
/// refused. A value that the service would have without its option is left out.
fn add_serving(recorded: &mut ByzantineService, record: &ServiceRecord, serving: Description) {
    let identity = &record.identity;
    recorded.metadata.name.clone_from(&identity.name);

    let ledger = &mut recorded.spec.storage.ledger;
    if ledger.archive.is_some() {
        // Without its manifest, a service must not delete what that manifest archives.
        ledger.history = History::Keep;
    }

    let app = &mut recorded.spec.app;
    let of_last_run = StoredFields::take(app);
    *app = serving.app;
    of_last_run.put_app(app);
    app.state.restart_at_most = identity.restart_at_most;
    app.secret_generation = identity.secret_generation;
    app.connections = identity.connections;
    (app.readers, app.state.crash_safe) = (serving.readers, Some(serving.readers > 0));
    app.agreed_timing = Some(app.env.contains(&TimingOption::variable()));
    let state = StateOption::from_str(&identity.state, true);
    app.state.kind = state.map_or(StateType::Memory, Into::into);
    app.state.restart_every = identity
        .restart_every
        .filter(|it| *it != State::DEFAULT_RESTART_EVERY);
    app.determinism = None;
    app.determinism = Some(identity.determinism).filter(|it| *it != app.determinism());

    // An explicit `Block` consents to one switch only.
    recorded.spec.outbound.direct = identity.allows_direct.then_some(OutboundDirect::Allow);

    let (spec, size) = (
        &mut recorded.spec,
        record.requested_size.unwrap_or(identity.size()),
    );
    if let (Ok(faults), Ok(replicas)) = (size.faults.try_into(), size.replicas.try_into()) {
        spec.fault_tolerance = faults;
        spec.replicas = Some(replicas).filter(|it| *it != spec.fewest_replicas());
    }
}
