//! What is to be run: manifest and options brought together, and checked before anything starts.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use byzantine_adversary::Fault;
use byzantine_resource::{
    Application, ByzantineService, CONFIRM_CONVERSION_ANNOTATION, Determinism, DurationText,
    History, Http, Replay, StateType,
};
use byzantine_switch::Settings;

use super::additions::LastRun;
use super::options::{LOCAL_IMAGE, ReplayOption, ServiceOptions, name_of};
use super::{ChangeArguments, RunArguments, creation, flags, restart};
use crate::error::CliError;
use crate::files::paths::DEFAULT_PARENT;
use crate::host::app::AppError;
use crate::host::app::command::Template;
use crate::host::app::opt_outs::OptOuts;
use crate::host::executable;
use crate::host::project::ProjectArguments;
use crate::local::{manifest, timing};
use crate::service::data::{PORT_STEP, ServiceRecord, Size, gateway_port};

const INEXACT_SNAPSHOTS: &str = "a snapshot lacks the random numbers that a runtime has drawn \
    ahead, as for randomUUID() and Math.random(), so a replay from it can differ. A ledger that \
    has every request therefore prunes none\n  \
    next: if the app keeps no random numbers and no seeded generator between requests, add \
    --exact-snapshots (spec.app.state.exactSnapshots)";

/// A run that makes sense.
#[derive(Clone)]
pub(super) struct Plan {
    pub(super) service: ByzantineService,
    pub(super) command: Template,
    pub(super) directory: PathBuf,
    /// `--archive`, of this run or an earlier one.
    pub(super) archive: Option<PathBuf>,
    pub(super) no_schedules: bool,
    pub(super) project: ProjectArguments,
    pub(super) has_manifest: bool,
    pub(super) fresh: bool,
    pub(super) port: u16,
    pub(super) faults: BTreeMap<usize, Fault>,
    pub(super) log_level: String,
    pub(super) consent: Consent,
}

/// What the options say about changing an existing service. `None` leaves it to a question.
#[derive(Debug, Clone, Copy)]
pub(super) struct Consent {
    pub(super) reconfigure: Option<bool>,
    pub(super) switch: Option<bool>,
}

impl Plan {
    pub(super) fn new(given: &RunArguments) -> Result<Self, CliError> {
        let name = given.service.name.as_deref();
        let manifest = given
            .file
            .as_ref()
            .map(|file| manifest::read(file, name))
            .transpose()?;
        let directory = data_directory(given, manifest.as_ref())?;
        restart::warn_of_second_service(given, &directory);
        let last = LastRun::read(&directory, given.fresh)?;
        let arguments = &restart::complete(given, &directory, &last.additions);
        let (mut service, words) = match manifest.zip(given.file.as_ref()) {
            Some((service, file)) => from_manifest(service, file, arguments)?,
            None => from_command(arguments)?,
        };
        override_sizes(&mut service, &arguments.service);
        if let Some(path) = &arguments.service.health_path {
            service.spec.app.health_path = Some(path.clone());
        }
        if let Some(determinism) = arguments.service.determinism {
            service.spec.app.determinism = Some(determinism.into());
        }
        arguments
            .service
            .timing
            .check(service.spec.app.determinism())?;
        arguments.service.timing.apply(&mut service);
        override_requests(&mut service, &arguments.service);
        override_directory(&mut service, &arguments.service);
        override_switches(&mut service, &arguments.changes);
        let archive = arguments.service.additions.apply(&mut service, last)?;
        flags::check(&service, arguments.file.is_some())?;
        timing::add_variable(&mut service, &directory);
        let opt_outs = override_opt_outs(&mut service, arguments, &directory)?;
        arguments.project.check()?;
        let beside = executable::directory();
        let command = Template::in_project(&words, &beside, arguments.project.directory())?;
        if !arguments.fresh && arguments.service.max_body_bytes.is_none() {
            keep_body_limit(&mut service.spec.http, &directory);
        }
        let plan = Self {
            command: command.with(opt_outs),
            archive,
            no_schedules: arguments.service.additions.no_schedules,
            directory: std::path::absolute(&directory).unwrap_or(directory),
            project: arguments.project.clone(),
            has_manifest: arguments.file.is_some(),
            fresh: arguments.fresh,
            port: arguments.service.port,
            faults: faults(arguments, service.spec.replica_count())?,
            log_level: arguments.log_level.clone(),
            consent: arguments.changes.consent(),
            service,
        };
        plan.check_ports(plan.replicas())?;
        plan.check_creation()?;
        Ok(plan)
    }

    pub(super) fn resize(&mut self, size: Size) {
        let (spec, small) = (&mut self.service.spec, |it| {
            u32::try_from(it).unwrap_or(u32::MAX)
        });
        (spec.replicas, spec.fault_tolerance) = (Some(small(size.replicas)), small(size.faults));
        spec.consensus.reply_quorum = Some(small(size.reply_quorum));
    }

    /// n.
    pub(super) fn replicas(&self) -> usize {
        // At most 22 by the manifest's rules.
        usize::try_from(self.service.spec.replica_count()).unwrap_or(usize::MAX)
    }

    /// f.
    pub(super) fn faults_tolerated(&self) -> usize {
        usize::try_from(self.service.spec.fault_tolerance).unwrap_or(usize::MAX)
    }

    /// The number of readers of each replica.
    pub(super) fn readers(&self) -> usize {
        // At most 16 by the manifest's rules.
        self.service.view().app.readers as usize
    }

    /// Whether the sidecars start the apps, and take snapshots of their files.
    pub(super) fn has_directory_state(&self) -> bool {
        self.service.spec.app.state.kind == StateType::Directory
    }

    /// The settings that belong to the app's version.
    pub(super) fn settings(&self) -> Settings {
        Settings::of(&self.service.spec.app, self.service.additions())
    }

    /// The gateway's port of a replica; +1 is its peers', +2 its administration's.
    pub(super) fn port_of(&self, replica: usize) -> u16 {
        gateway_port(self.port, replica)
    }

    /// What deserves a second look.
    pub(super) fn warnings(&self) -> Vec<String> {
        let mut warnings = Vec::new();
        let (faulty, tolerated) = (self.faults.len(), self.faults_tolerated());
        if faulty > tolerated {
            warnings.push(format!(
                "{faulty} replicas are faulty but the service tolerates only {tolerated}: it may \
                 stall or return wrong responses"
            ));
        }
        let spec = self.service.view();
        let app = &spec.app;
        if app.env.iter().any(|variable| variable.value_from.is_some()) {
            warnings.push("variables with valueFrom require Kubernetes and are not set".to_owned());
        }
        if !app.files.is_empty() {
            warnings.push("spec.app.files requires Kubernetes and is ignored".to_owned());
        }
        if app.state.kind == StateType::Memory
            && app.state.snapshot_path.is_some()
            && app.determinism() == Determinism::Provided
            && !app.state.exact_snapshots
            && spec.storage.ledger.history != History::Bounded
        {
            warnings.push(INEXACT_SNAPSHOTS.to_owned());
        }
        let schedules = spec.schedules.iter();
        warnings.extend(schedules.filter_map(|it| Some(it.warning()?.to_string())));
        let unordered = spec.unordered_paths_warning();
        warnings.extend(unordered.map(|it| it.replace(". Next: ", "\n  next: ")));
        warnings
    }

    fn check_creation(&self) -> Result<(), CliError> {
        let Some(problem) = self.service.spec.creation_problem() else {
            return Ok(());
        };
        if !self.fresh && creation::behavior(&self.directory)?.is_some() {
            return Ok(());
        }
        Err(flags::refusal(
            &self.service.spec,
            vec![problem],
            self.has_manifest,
        ))
    }

    /// Checks that the ports of so many replicas exist.
    pub(super) fn check_ports(&self, replicas: usize) -> Result<(), CliError> {
        let last = usize::from(self.port) + usize::from(PORT_STEP) * replicas;
        if self.port >= 1024 && last <= 65_535 {
            return Ok(());
        }
        Err(CliError::Option {
            option: "--port",
            given: self.port.to_string(),
            why: if self.port < 1024 {
                "ports below 1024 are privileged".to_owned()
            } else {
                format!("{replicas} replicas need the ports up to {last}")
            },
            next: "choose a port from 1024 to 65000, such as 15080".to_owned(),
        })
    }
}

/// `--data`, or else the directory of the service's name.
fn data_directory(
    given: &RunArguments,
    manifest: Option<&ByzantineService>,
) -> Result<PathBuf, AppError> {
    if let Some(directory) = &given.data {
        return Ok(directory.clone());
    }
    let name = manifest
        .map(|it| &it.metadata.name)
        .or(given.service.name.as_ref());
    let name = name
        .cloned()
        .or_else(|| given.command.first().map(|it| name_of(it)));
    Ok(Path::new(DEFAULT_PARENT).join(name.ok_or(AppError::NothingToRun)?))
}

fn from_manifest(
    service: ByzantineService,
    file: &Path,
    arguments: &RunArguments,
) -> Result<(ByzantineService, Vec<String>), CliError> {
    service.warnings().iter().for_each(crate::output::warn);
    if let Some(given) = arguments.service.state {
        return Err(CliError::Option {
            option: "--state",
            given: format!("{given:?}").to_lowercase(),
            why: "the manifest sets the state type".to_owned(),
            next: "change spec.app.state in the manifest, or remove the option".to_owned(),
        });
    }
    let words = if arguments.command.is_empty() {
        manifest::local_command(&service, file)?
    } else {
        arguments.command.clone()
    };
    Ok((service, words))
}

fn from_command(arguments: &RunArguments) -> Result<(ByzantineService, Vec<String>), CliError> {
    let words = arguments.command.clone();
    let program = words.first().ok_or(AppError::NothingToRun)?;
    let name = arguments
        .service
        .name
        .clone()
        .unwrap_or_else(|| name_of(program));
    let mut app = Application::new(LOCAL_IMAGE);
    app.state
        .applied_path
        .clone_from(&arguments.service.applied_path);
    app.state.kind = arguments
        .service
        .state
        .map_or(StateType::Memory, Into::into);
    if app.state.kind == StateType::Durable {
        // Locally the app's own directory takes the place of a volume.
        app.state.mount_path = Some("/data".to_owned());
    }
    Ok((ByzantineService::new(name, app), words))
}

fn override_sizes(service: &mut ByzantineService, options: &ServiceOptions) {
    let spec = &mut service.spec;
    if let Some(faults) = options.faults {
        spec.fault_tolerance = faults;
        // Other sizes of the manifest follow from its own f.
        spec.replicas = None;
        spec.consensus.reply_quorum = None;
    }
    if let Some(replicas) = options.replicas {
        spec.replicas = Some(replicas);
        spec.consensus.reply_quorum = None;
        if options.faults.is_none() && replicas >= 4 && spec.fewest_replicas() > replicas {
            spec.fault_tolerance = (replicas - 1) / 3;
        }
    }
}

fn override_requests(service: &mut ByzantineService, options: &ServiceOptions) {
    let spec = &mut service.spec;
    if let Some(replay) = options.replay {
        spec.app.state.replay = Some(match replay {
            ReplayOption::Strict => Replay::Strict,
            ReplayOption::Report => Replay::Report,
        });
    }
    spec.http.public_ledger |= options.public_ledger;
    spec.app.tentative_execution |= options.tentative_execution;
    if !options.read_only_paths.is_empty() {
        let paths = &mut spec.app.read_only_paths;
        paths.clone_from(&options.read_only_paths);
    }
    let state = &mut spec.app.state;
    state.restart_every = options.restart_every.or(state.restart_every);
    state.exclude.extend_from_slice(&options.state_exclude);
    if !options.hosts.is_empty() {
        let hosts = options.hosts.iter();
        spec.http.hosts = hosts.map(|host| host.to_ascii_lowercase()).collect();
    }
    spec.http.client_signatures |= options.client_signatures;
    if let Some(bytes) = options.max_body_bytes {
        spec.http.max_body_bytes = bytes;
    }
}

fn override_directory(service: &mut ByzantineService, options: &ServiceOptions) {
    service.move_directory_annotations();
    let additions = service.additions_mut();
    if let Some(grace) = &options.stop_grace {
        additions.stop_grace = Some(DurationText::new(grace));
    }
    if options.crash_safe {
        additions.crash_safe = Some(true);
    }
    let patterns = options
        .state_logs
        .iter()
        .flat_map(|it| it.split([',', '\n']));
    let patterns = patterns.map(str::trim).filter(|it| !it.is_empty());
    additions.state_logs.extend(patterns.map(str::to_owned));
}

/// Those of the last run stay, because the responses that a start replays may depend on them.
fn override_opt_outs(
    service: &mut ByzantineService,
    arguments: &RunArguments,
    directory: &Path,
) -> Result<OptOuts, CliError> {
    let local = &mut service.additions_mut().local;
    let mut all = arguments.service.opt_outs.or(OptOuts::of(local));
    all.check()?;
    if !arguments.fresh {
        all = all.or_recorded(directory)?;
    }
    all.store_in(local);
    Ok(all)
}

fn override_switches(service: &mut ByzantineService, options: &ChangeArguments) {
    if let Some(limit) = &options.max_pause {
        service.spec.rollout.max_pause = DurationText::new(limit);
    }
    if let Some(label) = &options.confirm_conversion {
        let annotations = &mut service.metadata.annotations;
        annotations.insert(CONFIRM_CONVERSION_ANNOTATION.to_owned(), label.clone());
    }
}

/// Unless its manifest sets another, an existing service keeps its body limit.
fn keep_body_limit(http: &mut Http, directory: &Path) {
    // An unreadable record is reported when the directory is claimed.
    let recorded = ServiceRecord::read(directory).ok();
    let recorded = recorded.and_then(|it| serde_json::from_str::<Http>(&it.identity.http).ok());
    if let Some(recorded) = recorded
        && http.max_body_bytes == Http::DEFAULT_MAX_BODY_BYTES
    {
        http.max_body_bytes = recorded.max_body_bytes;
    }
}

fn faults(arguments: &RunArguments, replicas: u32) -> Result<BTreeMap<usize, Fault>, CliError> {
    let mut faults = BTreeMap::new();
    for one in &arguments.injected_faults {
        let refused = |why: String, next: &str| CliError::Option {
            option: "--fault",
            given: format!("{}={}", one.replica, one.fault),
            why,
            next: next.to_owned(),
        };
        if u32::try_from(one.replica).map_or(true, |replica| replica >= replicas) {
            let why = format!("replicas are numbered from 0 to {}", replicas - 1);
            return Err(refused(why, "choose a number in that range"));
        }
        if faults.insert(one.replica, one.fault).is_some() {
            let why = "this replica already has a fault".to_owned();
            return Err(refused(why, "give each replica at most one fault"));
        }
    }
    Ok(faults)
}
