//! What is to be run: manifest and options brought together, and checked before anything starts.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use byzantine_adversary::Fault;
use byzantine_resource::{
    Application, ByzantineService, CRASH_SAFE_ANNOTATION, Determinism, DurationText, Http, Replay,
    STATE_LOGS_ANNOTATION, STOP_GRACE_ANNOTATION, StateType,
};

use super::{DeterminismOption, ReplayOption, RunArguments, StateOption, creation, flags};
use crate::app::AppError;
use crate::app::command::Template;
use crate::data::{PORT_STEP, ServiceRecord, Size, gateway_port};
use crate::error::CliError;
use crate::executable;
use crate::manifest;
use crate::project::ProjectArguments;

/// A run that makes sense.
#[derive(Clone)]
pub(super) struct Plan {
    pub(super) service: ByzantineService,
    pub(super) command: Template,
    pub(super) directory: PathBuf,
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
    pub(super) fn new(arguments: &RunArguments) -> Result<Self, CliError> {
        let (mut service, words) = match &arguments.file {
            Some(file) => from_manifest(file, arguments)?,
            None => from_command(arguments)?,
        };
        override_sizes(&mut service, arguments);
        if arguments.health_path.is_some() {
            service
                .spec
                .app
                .health_path
                .clone_from(&arguments.health_path);
        }
        if let Some(determinism) = arguments.determinism {
            service.spec.app.determinism = Some(determinism.into());
        }
        override_requests(&mut service, arguments);
        override_annotations(&mut service, arguments);
        if let Some(limit) = &arguments.changes.max_pause {
            service.spec.rollout.max_pause = DurationText::new(limit);
        }
        flags::check(&service, arguments.file.is_some())?;
        arguments.project.check()?;
        let beside = executable::directory();
        let command = Template::in_project(&words, &beside, arguments.project.directory())?;
        let name = &service.metadata.name;
        let directory = arguments
            .data
            .clone()
            .unwrap_or_else(|| Path::new(".byzantine").join(name));
        if !arguments.fresh && arguments.max_body_bytes.is_none() {
            keep_body_limit(&mut service.spec.http, &directory);
        }
        let plan = Self {
            command,
            directory: std::path::absolute(&directory).unwrap_or(directory),
            project: arguments.project.clone(),
            has_manifest: arguments.file.is_some(),
            fresh: arguments.fresh,
            port: arguments.port,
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

    /// Whether the sidecars start the apps, and take snapshots of their files.
    pub(super) fn has_directory_state(&self) -> bool {
        self.service.spec.app.state.kind == StateType::Directory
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
        let app = &self.service.spec.app;
        if app.env.iter().any(|variable| variable.value_from.is_some()) {
            warnings.push("variables with valueFrom require Kubernetes and are not set".to_owned());
        }
        if !app.files.is_empty() {
            warnings.push("spec.app.files requires Kubernetes and is ignored".to_owned());
        }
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

impl From<DeterminismOption> for Determinism {
    fn from(option: DeterminismOption) -> Self {
        match option {
            DeterminismOption::Provided => Self::Provided,
            DeterminismOption::Own => Self::Own,
        }
    }
}

fn from_manifest(
    file: &Path,
    arguments: &RunArguments,
) -> Result<(ByzantineService, Vec<String>), CliError> {
    let service = manifest::read(file, arguments.name.as_deref())?;
    service.warnings().iter().for_each(crate::output::warn);
    if let Some(given) = arguments.state {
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
    let name = arguments.name.clone().unwrap_or_else(|| name_of(program));
    let mut app = Application::new("local");
    app.state.applied_path.clone_from(&arguments.applied_path);
    app.state.kind = match arguments.state {
        Some(StateOption::None) => StateType::None,
        Some(StateOption::Durable) => StateType::Durable,
        Some(StateOption::Directory) => StateType::Directory,
        Some(StateOption::Memory) | None => StateType::Memory,
    };
    if app.state.kind == StateType::Durable {
        // Locally the app's own directory takes the place of a volume.
        app.state.mount_path = Some("/data".to_owned());
    }
    Ok((ByzantineService::new(name, app), words))
}

/// A service's name from its program's.
fn name_of(program: &str) -> String {
    let stem = Path::new(program)
        .file_stem()
        .unwrap_or_default()
        .to_string_lossy()
        .to_lowercase();
    let allowed = |letter: char| letter.is_ascii_lowercase() || letter.is_ascii_digit();
    let words: Vec<&str> = stem.split(|letter| !allowed(letter)).collect();
    let name: String = words.join("-").trim_matches('-').chars().take(30).collect();
    let mut service = ByzantineService::new(name.clone(), Application::new("local"));
    // The name decides the data directory, so these keep the suffix that releases gave them.
    let last = name.rsplit_once('-').map_or("", |(_, last)| last);
    let is_numbered = !last.is_empty() && last.bytes().all(|it| it.is_ascii_digit());
    if !is_numbered && service.problems().is_empty() {
        return name;
    }
    service.metadata.name = format!("{name}-service");
    if service.problems().is_empty() {
        service.metadata.name
    } else {
        "service".to_owned()
    }
}

fn override_sizes(service: &mut ByzantineService, arguments: &RunArguments) {
    let spec = &mut service.spec;
    if let Some(faults) = arguments.faults {
        spec.fault_tolerance = faults;
        // Other sizes of the manifest follow from its own f.
        spec.replicas = None;
        spec.consensus.reply_quorum = None;
    }
    if let Some(replicas) = arguments.replicas {
        spec.replicas = Some(replicas);
        spec.consensus.reply_quorum = None;
        if arguments.faults.is_none() && replicas >= 4 && spec.fewest_replicas() > replicas {
            spec.fault_tolerance = (replicas - 1) / 3;
        }
    }
}

fn override_requests(service: &mut ByzantineService, arguments: &RunArguments) {
    let spec = &mut service.spec;
    if let Some(replay) = arguments.replay {
        spec.app.state.replay = Some(match replay {
            ReplayOption::Strict => Replay::Strict,
            ReplayOption::Report => Replay::Report,
        });
    }
    spec.http.public_ledger |= arguments.public_ledger;
    spec.app.tentative_execution |= arguments.tentative_execution;
    if !arguments.read_only_paths.is_empty() {
        let paths = &mut spec.app.read_only_paths;
        paths.clone_from(&arguments.read_only_paths);
    }
    let state = &mut spec.app.state;
    state.restart_every = arguments.restart_every.or(state.restart_every);
    state.exclude.extend_from_slice(&arguments.state_exclude);
    if !arguments.hosts.is_empty() {
        let hosts = arguments.hosts.iter();
        spec.http.hosts = hosts.map(|host| host.to_ascii_lowercase()).collect();
    }
    spec.http.client_signatures |= arguments.client_signatures;
    if let Some(bytes) = arguments.max_body_bytes {
        spec.http.max_body_bytes = bytes;
    }
}

fn override_annotations(service: &mut ByzantineService, arguments: &RunArguments) {
    let annotations = &mut service.metadata.annotations;
    if let Some(grace) = &arguments.stop_grace {
        annotations.insert(STOP_GRACE_ANNOTATION.to_owned(), grace.clone());
    }
    if arguments.crash_safe {
        annotations.insert(CRASH_SAFE_ANNOTATION.to_owned(), "true".to_owned());
    }
    for pattern in &arguments.state_logs {
        let patterns = annotations.entry(STATE_LOGS_ANNOTATION.to_owned());
        patterns.or_default().extend(["\n", pattern]);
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_come_from_programs() {
        let cases = [
            ("./target/debug/wallet", "wallet"),
            ("python3", "python3"),
            ("My_App.py", "my-app"),
            ("app-2", "app-2-service"),
            ("42", "service"),
            ("…", "service"),
        ];
        for (program, name) in cases {
            assert_eq!(name_of(program), name, "{program}");
        }
    }
}
