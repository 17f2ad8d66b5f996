//! The versions of the app that the auditor has, and what may make them differ from the service's.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use byzantine_cli_base::files::paths::SERVING_FILE;
use byzantine_cli_base::{files, output};
use byzantine_config::{Connections, StateDirectory};
use byzantine_determinism::Secret;
use byzantine_executor::Rerun;
use byzantine_host::app::command::Template;
use byzantine_host::app::launch::Variables;
use byzantine_host::app::opt_outs::OptOuts;
use byzantine_host::app::upstream_ports;
use byzantine_host::executable;
use byzantine_host::project::{AuditBase, RecordedBase};
use byzantine_proof::{
    Chain, Configuration, INITIAL_VERSION, Membership, Outcalls, is_version_label,
};
use byzantine_resource::{Outbound, OutboundDirect, OutboundReplays, Upstream};
use byzantine_store::replay_settings::{PUBLIC_SECRET, ReplaySettings};

use super::ReplayArguments;
use super::app::{AuditedApp, AuditedVersion};
use super::contacts::Contacts;
use super::outcome::{Cause, Finding, Stop};
use super::source::Source;
use crate::error::CliError;
use crate::local::manifest;
use crate::local::versions::Description;

/// Response headers that servers derive from the modification time of a file.
const FILE_TIME_HEADERS: [&str; 2] = ["etag", "last-modified"];

/// The commands by version, and their variables. They never come from the audited service.
pub(super) struct Commands {
    by_version: BTreeMap<String, Template>,
    variables: Variables,
    /// The service whose manifest they are from.
    service: Option<String>,
    /// That manifest's.
    outbound: Outbound,
    opt_outs: OptOuts,
}

pub(super) struct Apps {
    versions: BTreeMap<String, AuditedVersion>,
    /// By version; `None` if the source lacks it.
    secrets: BTreeMap<String, Option<Secret>>,
    /// By version, where the auditor has stated them.
    connections: BTreeMap<String, Connections>,
    /// Why the service's app may have started from other files, unless the auditor has named them.
    other_base: Option<String>,
    has_times: bool,
    timeout: Duration,
    scratch: PathBuf,
    outbound: Outbound,
    contacts: Arc<Contacts>,
}

impl Commands {
    pub(super) fn new(arguments: &ReplayArguments) -> Result<Self, CliError> {
        let (mut first, mut variables, mut service) = (arguments.command.clone(), Vec::new(), None);
        let (mut outbound, mut opt_outs) = (Outbound::default(), arguments.opt_outs.clone());
        if let Some(file) = &arguments.file {
            let read = manifest::read(file, arguments.name.as_deref())?;
            if first.is_empty() {
                first = manifest::local_command(&read, file)?;
            }
            outbound.clone_from(&read.spec.outbound);
            opt_outs = opt_outs.or(OptOuts::of(&read.spec.app.local));
            let all = read.spec.app.environment(|_| 0);
            variables.extend(all.into_iter().filter_map(|it| Some((it.name, it.value?))));
            service = Some(read.metadata.name);
        }
        variables.extend(arguments.timing.variables());
        OptOuts::refuse_variables()?;
        if first.is_empty() {
            return Err(CliError::Usage {
                problem: "no app to replay the ledger against".to_owned(),
                next: "put its command after --, or give a manifest with -f",
            });
        }
        let (beside, project) = (executable::directory(), arguments.project.directory());
        let template = |words: &[String]| Template::in_project(words, &beside, project);
        let mut all = BTreeMap::from([(INITIAL_VERSION.to_owned(), template(&first)?)]);
        for given in &arguments.app_version {
            let parts = given.split_once('=').filter(|it| is_version_label(it.0));
            let parts = parts.and_then(|(label, command)| Some((label, shlex::split(command)?)));
            let parts =
                parts.filter(|(label, words)| !words.is_empty() && !all.contains_key(*label));
            let (label, words) = parts.ok_or_else(|| CliError::Option {
                option: "--app-version",
                given: given.clone(),
                why: "it is not a new label with a command".to_owned(),
                next: "write LABEL=COMMAND, with the label that the audit asks for".to_owned(),
            })?;
            all.insert(label.to_owned(), template(&words)?);
        }
        Ok(Self {
            by_version: all,
            variables,
            service,
            outbound,
            opt_outs,
        })
    }

    /// Another service's app would make an honest log look wrong.
    pub(super) fn check_service(&self, membership: &Membership) -> Result<(), Stop> {
        let audited = membership.service().to_string();
        let name = audited.split('.').next();
        match self.service.as_deref().filter(|own| Some(*own) != name) {
            None => Ok(()),
            Some(own) => Err(Stop::Usage(Box::new(CliError::Usage {
                problem: format!(
                    "the manifest is that of {own}, but the ledger is that of {audited}"
                ),
                next: "give the audited service's manifest, or its command after --",
            }))),
        }
    }
}

impl Apps {
    pub(super) fn new(
        arguments: &ReplayArguments,
        commands: Commands,
        source: &Source,
        settings: &ReplaySettings,
        chain: &Chain,
        scratch: &Path,
    ) -> Result<Self, Stop> {
        let base = base(arguments, &source.base(settings), scratch)?;
        let switched = chain.configurations().any(|it| it.app() != INITIAL_VERSION);
        let mut other_base = base.difference.clone().or_else(|| {
            switched.then(|| "the service keeps only the files of its newest version".to_owned())
        });
        if let Some(why) = other_base.take_if(|_| base.is_named() && !arguments.recorded_base) {
            output::note(format_args!("note: {why}"));
        }
        let mut outbound = outbound(arguments, commands.outbound, source);
        let mut variables = Vec::new();
        if let Some(directory) = source.service_directory() {
            variables = add_recorded_upstreams(&mut outbound.upstreams, directory)?;
        }
        variables.extend(commands.variables);
        let opt_outs = match source.service_directory() {
            Some(directory) => commands.opt_outs.or_recorded(directory)?,
            None => commands.opt_outs,
        };
        let (mut versions, contacts) = (BTreeMap::new(), Arc::default());
        for (label, command) in commands.by_version {
            let (command, variables) = (command.with(opt_outs.clone()), variables.clone());
            let version = AuditedVersion::new(command, &base, variables, Arc::clone(&contacts))?;
            versions.insert(label, version);
        }
        let secret = |label: &str| {
            let seal = settings.seal_of(label);
            (label.to_owned(), source.secret(seal.as_ref()))
        };
        Ok(Self {
            versions,
            secrets: chain.configurations().map(|it| secret(it.app())).collect(),
            connections: connections(arguments, chain)?,
            other_base,
            has_times: base.has_times,
            timeout: arguments.timeout(),
            scratch: scratch.join("replica"),
            outbound,
            contacts,
        })
    }

    /// Lays out a version as it was before its first start. Only one may exist at a time.
    pub(super) fn prepare(
        &self,
        label: &str,
        sequence: u64,
        settings: &ReplaySettings,
        chain: &Chain,
    ) -> Result<(AuditedApp, Rerun, Option<StateDirectory>), Stop> {
        let mut settings = settings.of_version(label).ok_or_else(|| {
            let why = format!("this replica does not know the settings of version {label}");
            let next = "audit a replica that was a member when that version was replaced";
            Stop::undecided(Cause::Unavailable, why, next)
        })?;
        settings.connections = *self.connections.get(label).unwrap_or(&settings.connections);
        let version = self.versions.get(label).ok_or_else(|| {
            let why = format!("sequence {sequence} ran on version {label} of the app");
            let next = format!("add --app-version '{label}=COMMAND'");
            Stop::undecided(Cause::NoAppVersion, why, next)
        })?;
        let mut own = chain.configurations().filter(|it| it.app() == label);
        own.try_for_each(|it| self.check_upstreams(it))?;
        let (home, library) = (self.scratch.clone(), settings.library(label));
        let (app, config) = AuditedApp::prepare(
            version,
            &settings,
            library,
            &self.outbound,
            self.timeout,
            home,
        )?;
        let substitute = Secret::new(PUBLIC_SECRET);
        let secret = self.secrets.get(label).and_then(Option::as_ref);
        let secret = secret.unwrap_or(&substitute).to_hex();
        files::write_atomically(&config.app.secret, secret.as_bytes())?;
        let rerun = Rerun::open(&config, library, chain)?;
        let rerun = rerun.connecting(settings.connections);
        let mut rerun = rerun.skipping(&settings.skipped_points);
        if let Some((paths, reader)) = settings.reader_paths.clone().zip(app.reader.as_ref()) {
            let reader = reader.config(config.app.determinism.is_some());
            rerun = rerun.with_reader(paths, &reader)?;
        }
        Ok((app, rerun, config.directory))
    }

    /// Without an upstream's variable, the app could repeat an outcall at a default address.
    pub(super) fn check_upstreams(&self, configuration: &Configuration) -> Result<(), Stop> {
        let mut agreed = configuration
            .outcalls()
            .into_iter()
            .flat_map(Outcalls::upstreams);
        let is_known = |name: &str| self.outbound.upstreams.iter().any(|it| it.name == name);
        agreed.find(|it| !is_known(it)).map_or(Ok(()), |name| {
            let why = format!("the app may have called the upstream {name}, whose variable is unknown");
            let next = "add -f with a manifest that lists it in spec.outbound.upstreams; its url and \
                        its credential are not used";
            Err(Stop::undecided(Cause::NoUpstream, why, next))
        })
    }

    /// An empty directory for the snapshot that one version hands over to the next.
    pub(super) fn handover_directory(&self) -> Result<PathBuf, CliError> {
        let path = self.scratch.with_file_name("handover");
        files::remove_all(&path)?;
        std::fs::create_dir(&path).map_err(files::write_error(&path))?;
        Ok(path)
    }

    /// Why this difference may be the auditor's own doing.
    pub(super) fn doubt(&self, finding: &Finding) -> Option<Stop> {
        if self.secrets.values().any(Option::is_none) {
            let why = "the service's secret is missing, so the app drew other random numbers";
            let next =
                "ask the service's operator for the file `secret`, and those of its rotations";
            return Some(Stop::undecided(Cause::NoSecret, why, next));
        }
        // A gateway does not say whether the service refused those connections too.
        let is_refused = self.outbound.direct == Some(OutboundDirect::Block);
        let is_certain = is_refused && self.outbound.replays == OutboundReplays::Allow;
        if let Some(addresses) = self.contacts.named(true).filter(|_| !is_certain) {
            let why = format!("the app's connections to {addresses} were blocked");
            let next = "if the service refused them too, add --outbound-direct block; if its calls \
                        are safe to repeat, add --outbound-direct allow --outbound-replays allow";
            return Some(Stop::undecided(Cause::OutboundBlocked, why, next));
        }
        let may_differ = self.outbound.allows_direct() && self.versions.len() > 1;
        if let Some(addresses) = self.contacts.named(false).filter(|_| may_differ) {
            let why = format!(
                "the app has connected to {addresses}, which an earlier version may have refused"
            );
            let next = "to audit such a version, add --outbound-direct block";
            return Some(Stop::undecided(Cause::OutboundBlocked, why, next));
        }
        if let Some(why) = &self.other_base {
            let next = "if your files are what the service must run, name them with --project DIR \
                        or --no-project";
            return Some(Stop::undecided(Cause::NoBase, why, next));
        }
        let mut names = finding.differences.iter().map(|it| it.name.as_deref());
        let is_time = |name: Option<&str>| name.is_some_and(|it| FILE_TIME_HEADERS.contains(&it));
        (!self.has_times && names.all(is_time)).then(|| {
            let why = "the modification times of the service's files are unknown";
            let next = "give your files the same times, or audit a stopped replica with --data";
            Stop::undecided(Cause::NoBase, why, next)
        })
    }
}

/// The options decide. Without them, connections are blocked if the manifest or the replica says so.
fn outbound(arguments: &ReplayArguments, mut outbound: Outbound, source: &Source) -> Outbound {
    let configured = source.outbound();
    if configured.allow_direct {
        outbound.direct.get_or_insert(OutboundDirect::Allow);
    }
    if configured.block_replays {
        outbound.replays = OutboundReplays::Block;
    }
    if outbound.database_ports.is_empty() {
        outbound.database_ports = configured.database_ports;
    }
    arguments.outbound.apply(&mut outbound);
    outbound
}

/// Adds those that the service has had under `byz run`, and says so, because they name variables.
/// Returns a variable for each of them, since one that it has renamed gets no port.
fn add_recorded_upstreams(
    upstreams: &mut Vec<Upstream>,
    directory: &Path,
) -> Result<Variables, CliError> {
    let serving = Description::read(&directory.join(SERVING_FILE))?;
    let recorded = serving.map(|it| [it.upstreams, it.removed_upstreams].concat());
    let recorded = recorded.unwrap_or_default();
    for upstream in &recorded {
        let Upstream { name, env, .. } = upstream;
        if upstreams
            .iter()
            .all(|it| it.name != *name && it.env != *env)
        {
            output::note(format_args!(
                "using the service's recorded upstream {name} in {env}"
            ));
            upstreams.push(upstream.clone());
        }
    }
    Ok(upstream_ports::closed(&recorded))
}

fn base(
    arguments: &ReplayArguments,
    recorded: &RecordedBase,
    scratch: &Path,
) -> Result<AuditBase, Stop> {
    if let (true, RecordedBase::Directory(data)) = (arguments.recorded_base, recorded) {
        return AuditBase::recorded(&arguments.project, data, scratch)?.ok_or_else(|| {
            let why = format!("{} lacks the recorded base", data.display());
            let next = "remove --recorded-base, and name the app's files with --project DIR";
            Stop::undecided(Cause::NoBase, why, next)
        });
    }
    let base = AuditBase::own(&arguments.project, recorded, scratch)?;
    if base.lacks_seed {
        let why = "the service started from other initial data than yours";
        let next = "give the --seed-dir that it was created with, and none if it had none; for a \
                    data directory that you trust, add --recorded-base";
        return Err(Stop::undecided(Cause::NoBase, why, next));
    }
    Ok(base)
}

/// `--connections`, by version. A mistyped label would make an honest log look wrong.
fn connections(
    arguments: &ReplayArguments,
    chain: &Chain,
) -> Result<BTreeMap<String, Connections>, CliError> {
    let labels: BTreeSet<_> = chain.configurations().map(Configuration::app).collect();
    let given = arguments.connections.iter();
    if let Some(unknown) = given.clone().find(|it| !labels.contains(&*it.label)) {
        return Err(CliError::Option {
            option: "--connections",
            given: unknown.label.clone(),
            why: "the service has had no version with this label".to_owned(),
            next: format!("use one of {}", Vec::from_iter(labels).join(", ")),
        });
    }
    Ok(given
        .map(|it| (it.label.clone(), it.connections.into()))
        .collect())
}
