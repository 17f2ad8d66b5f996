//! What is to be run: manifest and options brought together, and checked before anything starts.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use byzantine_adversary::Fault;
use byzantine_cli_base::files::paths::DEFAULT_PARENT;
use byzantine_cli_base::output;
use byzantine_host::app::AppError;
use byzantine_host::app::command::Template;
use byzantine_host::app::opt_outs::OptOuts;
use byzantine_host::executable;
use byzantine_host::project::ProjectArguments;
use byzantine_resource::{
    Application, ByzantineService, Determinism, History, Outbound, StateType, Upstream,
};
use byzantine_switch::Settings;

use super::last_run::LastRun;
use super::options::{LOCAL_IMAGE, name_of};
use super::restart::{self, Remembered};
use super::{RunArguments, creation, credentials, flags};
use crate::error::CliError;
use crate::local::{manifest, timing};
use crate::service::data::{PORT_STEP, Size, gateway_port};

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
    /// The manifest's `spec.outbound` with absolute paths, if it has upstreams. An earlier version of
    /// the app may have others.
    pub(super) relayed: Option<Outbound>,
    /// Those that the service has had, and whose variables nothing else sets.
    pub(super) removed_upstreams: Vec<Upstream>,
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
    /// Whether a switch may refuse writes that the old version has made.
    pub(super) refuses_writes: bool,
}

impl Plan {
    pub(super) fn new(given: &RunArguments) -> Result<Self, CliError> {
        let name = given.service.name.as_deref();
        let manifest = given
            .file
            .as_ref()
            .map(|file| manifest::read_with_earlier_forms(file, name))
            .transpose()?;
        let (manifest, earlier_forms) = manifest.unzip();
        let directory = data_directory(given, manifest.as_ref())?;
        if let Some((file, forms)) = given.file.as_ref().zip(earlier_forms) {
            let exists = !given.fresh && creation::behavior(&directory)?.is_some();
            manifest::report_earlier_forms(file, forms, exists)?;
        }
        restart::warn_of_second_service(given, &directory);
        let last = LastRun::read(&directory, given.fresh)?;
        let remembered = Remembered::read(given, &directory, &last);
        let (mut service, words) = service_and_command(given, manifest)?;
        given.apply(&mut service);
        remembered.complete(&mut service);
        let mut timing = given.service.timing;
        if given.file.is_none() {
            timing.agreed_timing = service.spec.app.agreed_timing.is_some();
            // Locally the app's own directory takes the place of a volume.
            let state = &mut service.spec.app.state;
            state.mount_path = (state.kind == StateType::Durable).then(|| "/data".to_owned());
        }
        timing.check(service.spec.app.determinism())?;
        remembered.keep_outbound(&mut service);
        let archive = last.next_archive(&given.service, &service)?;
        flags::check(&service, given.file.is_some())?;
        timing::add_variable(&mut service, &directory);
        OptOuts::refuse_variables()?;
        remembered.keep_others(&mut service);
        given.project.check()?;
        if let Some(relay) = service.spec.outbound.relay.take() {
            output::note(format_args!(
                "this run has its own relay, and does not use the one at {}",
                relay.address
            ));
        }
        let relayed = credentials::locate(&service, given.file.as_deref())?;
        let beside = executable::directory();
        let command = Template::in_project(&words, &beside, given.project.directory())?;
        let plan = Self {
            command: command.with(OptOuts::of(&service.spec.app.local)),
            archive,
            no_schedules: given.service.no_schedules,
            directory: std::path::absolute(&directory).unwrap_or(directory),
            project: given.project.without(credentials::files(relayed.as_ref())),
            relayed,
            removed_upstreams: Vec::new(),
            has_manifest: given.file.is_some(),
            fresh: given.fresh,
            port: given.service.port,
            faults: faults(given, service.spec.replica_count())?,
            log_level: given.log_level.clone(),
            consent: given.changes.consent(),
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
        self.service.spec.app.readers as usize
    }

    /// Whether the sidecars start the apps, and take snapshots of their files.
    pub(super) fn has_directory_state(&self) -> bool {
        self.service.spec.app.state.kind == StateType::Directory
    }

    pub(super) fn outbound(&self) -> &Outbound {
        &self.service.spec.outbound
    }

    /// The settings that belong to the app's version.
    pub(super) fn settings(&self) -> Settings {
        Settings::of(&self.service.spec.app)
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
        let spec = &self.service.spec;
        let app = &spec.app;
        if app.env.iter().any(|variable| variable.value_from.is_some()) {
            warnings.push("variables with valueFrom require Kubernetes and are not set".to_owned());
        }
        if !app.env_from.is_empty() {
            warnings.push("spec.app.envFrom requires Kubernetes and is ignored".to_owned());
        }
        let references = self.service.variable_references();
        warnings.extend(references.iter().map(ToString::to_string));
        let exposed = self.outbound().exposed_credentials();
        warnings.extend(exposed.iter().map(ToString::to_string));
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

/// The service of the manifest, or else a default one, and the app's command.
fn service_and_command(
    given: &RunArguments,
    manifest: Option<ByzantineService>,
) -> Result<(ByzantineService, Vec<String>), CliError> {
    let Some((service, file)) = manifest.zip(given.file.as_ref()) else {
        let program = given.command.first().ok_or(AppError::NothingToRun)?;
        let service = ByzantineService::new(name_of(program), Application::new(LOCAL_IMAGE));
        return Ok((service, given.command.clone()));
    };
    service.warnings().iter().for_each(output::warn);
    if let Some(state) = given.service.state {
        return Err(CliError::Option {
            option: "--state",
            given: format!("{state:?}").to_lowercase(),
            why: "the manifest sets the state type".to_owned(),
            next: "change spec.app.state in the manifest, or remove the option".to_owned(),
        });
    }
    let words = if given.command.is_empty() {
        manifest::local_command(&service, file)?
    } else {
        given.command.clone()
    };
    Ok((service, words))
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
