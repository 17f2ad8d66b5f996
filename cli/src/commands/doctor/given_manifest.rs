//! The manifest of `byz doctor -f`, whose fields supply the options that were not given.

use std::path::{Path, PathBuf};

use byzantine_host::app::launch::Variables;
use byzantine_host::app::opt_outs::OptOuts;
use byzantine_host::app::options::{ConnectionsOption, DeterminismOption, StateOption};
use byzantine_resource::{Application, Connections, Determinism, Http, Outbound, StateType};
use clap::ValueEnum as _;
use serde_json::Value;

use super::DoctorArguments;
use crate::error::CliError;
use crate::local::manifest;
use crate::local::settings::get;

/// The parts of the manifest that no option of the doctor represents.
#[derive(Debug)]
pub(super) struct GivenManifest {
    pub(super) path: PathBuf,
    pub(super) variables: Variables,
    pub(super) outbound: Outbound,
    /// Whether the app's command came from the manifest.
    pub(super) has_command: bool,
    document: Value,
    /// The fields whose values the doctor has converted to options. The report never asks to change
    /// them.
    taken: Vec<&'static str>,
}

impl GivenManifest {
    /// Reads the manifest in `path`, and completes the `arguments` from it.
    pub(super) fn apply(path: &Path, arguments: &mut DoctorArguments) -> Result<Self, CliError> {
        let (service, forms) = manifest::read_with_earlier_forms(path, arguments.name.as_deref())?;
        manifest::report_earlier_forms(path, forms, false)?;
        let (spec, has_command) = (&service.spec, arguments.command.is_empty());
        let (app, http, mut taken) = (&spec.app, &spec.http, Vec::new());
        if has_command {
            arguments.command = manifest::local_command(&service, path)?;
        }
        let mut states = StateOption::value_variants().iter().copied();
        let state = states.find(|it| StateType::from(*it) == app.state.kind);
        arguments.state = arguments.state.or(state);
        arguments.determinism = arguments.determinism.or(match app.determinism {
            Some(Determinism::Own) => Some(DeterminismOption::Own),
            Some(Determinism::Provided) => Some(DeterminismOption::Provided),
            None => None,
        });
        arguments.crash_safe |= app.state.crash_safe == Some(true);
        arguments.timing.agreed_timing |= app.agreed_timing == Some(true);
        let reuse = (app.connections == Connections::Reuse).then_some(ConnectionsOption::Reuse);
        arguments.connections = arguments.connections.or(reuse);
        arguments.health_path = arguments.health_path.take().or(app.health_path.clone());
        arguments.opt_outs = arguments.opt_outs.clone().or(OptOuts::of(&app.local));
        if !arguments.readers.is_asked() {
            arguments.readers.count = u8::try_from(app.readers).unwrap_or(u8::MAX);
        }
        if arguments.readers.is_asked() {
            fill(&mut arguments.readers.read_only_paths, &app.read_only_paths);
        }
        fill(&mut arguments.reads.read_paths, &http.read_paths);
        fill(&mut arguments.unordered_paths, &http.unordered_paths);
        if arguments.drop_response_header.is_empty() {
            arguments
                .drop_response_header
                .clone_from(&http.drop_response_headers);
            taken.push("spec.http.dropResponseHeaders");
        }
        if arguments.host.is_none() {
            arguments.host = http.hosts.iter().find(|it| !it.contains('*')).cloned();
            taken.push("spec.http.hosts");
        }
        if Some(*arguments.timeout) == Application::new("").timeout.duration() {
            let timeout = app.timeout.duration();
            arguments.timeout = timeout.map_or(arguments.timeout, Into::into);
            taken.push("spec.app.timeout");
        }
        if arguments.max_body_bytes as u64 == Http::DEFAULT_MAX_BODY_BYTES {
            arguments.max_body_bytes = usize::try_from(http.max_body_bytes).unwrap_or(usize::MAX);
        }
        arguments.project = arguments.project.without(credentials(&spec.outbound, path));
        let values = app.env.iter();
        let values = values.filter_map(|it| Some((it.name.clone(), it.value.clone()?)));
        Ok(Self {
            path: path.to_owned(),
            variables: values.collect(),
            outbound: spec.outbound.clone(),
            has_command,
            document: serde_json::to_value(&service).expect("a manifest is JSON"),
            taken,
        })
    }

    /// Returns true if the manifest already has this value in `field`.
    pub(super) fn has(&self, field: &str, value: &Value) -> bool {
        self.taken.contains(&field) || get(&self.document, field) == value
    }
}

fn fill(given: &mut Vec<String>, listed: &[String]) {
    if given.is_empty() {
        given.extend_from_slice(listed);
    }
}

/// The credential files of the upstreams, which `byz run` also keeps out of the replicas' copies.
fn credentials(outbound: &Outbound, manifest: &Path) -> Vec<PathBuf> {
    let beside = manifest.parent().unwrap_or(Path::new(""));
    let all = outbound
        .upstreams
        .iter()
        .filter_map(|it| it.credential.as_ref()?.file.as_ref());
    all.map(|it| beside.join(it)).collect()
}
