//! The stored descriptions of the app's versions: the one that serves, and the one to switch to.
//!
//! With them, the old version can still be started after the command or the project has changed, and
//! an interrupted switch can continue.

use std::collections::BTreeMap;
use std::path::Path;

use byzantine_behavior::Feature;
use byzantine_cli_base::files;
use byzantine_cli_base::files::FileError;
use byzantine_cli_base::files::paths::{
    ACCOMPANIED_FILE, NEXT_VERSION_FILE, SERVING_FILE, UNPROVEN_FILE,
};
use byzantine_config::ReaderPaths;
use byzantine_host::project::Base;
use byzantine_proof::Configuration;
use byzantine_resource::{Application, Connections, ReplicaOverride, State, StateType, Upstream};
use byzantine_store::behavior_record;
use byzantine_switch::Settings;
use serde::{Deserialize, Serialize};

use super::stored_fields::StoredFields;
use crate::error::CliError;
use crate::service::data::{ServiceRecord, is_zero};

/// A version as it is stored, apart from its files.
#[derive(Serialize, Deserialize)]
pub(crate) struct Description {
    pub(crate) label: String,
    pub(crate) command: Vec<String>,
    pub(crate) program: String,
    /// Without the [`StoredFields`]. Those that belong to a version follow.
    pub(crate) app: Application,
    pub(crate) overrides: Vec<ReplicaOverride>,
    /// Whether the run had `--view copy`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) in_copy: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) restart_at_most: Option<u64>,
    #[serde(default, skip_serializing_if = "is_zero")]
    pub(crate) secret_generation: u64,
    #[serde(default, skip_serializing_if = "is_zero")]
    pub(crate) readers: u32,
    #[serde(default, skip_serializing_if = "Connections::is_default")]
    pub(crate) connections: Connections,
    #[serde(default, skip_serializing_if = "is_zero")]
    pub(crate) allows_direct: bool,
    /// Their variables are part of the app's environment.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) upstreams: Vec<Upstream>,
    /// Those of earlier versions, whose variables lead nowhere.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) removed_upstreams: Vec<Upstream>,
    /// The fields that a manifest with another state type must not have.
    #[serde(default, skip_serializing_if = "StoredFields::is_empty")]
    pub(crate) directory: StoredFields,
    /// What earlier releases stored in place of `directory`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) annotations: BTreeMap<String, String>,
}

impl Description {
    pub(crate) fn settings(&self) -> Settings {
        Settings::of(&self.whole_app(&self.app))
    }

    /// The version's app, with the settings that belong to no version taken from `current`.
    pub(crate) fn whole_app(&self, current: &Application) -> Application {
        let mut app = self.app.clone();
        StoredFields::take(&mut current.clone()).put_app(&mut app);
        app.state.restart_at_most = self.restart_at_most;
        app.secret_generation = self.secret_generation;
        app.readers = self.readers;
        app.connections = self.connections;
        if app.state.kind != current.state.kind {
            let mut own = Application::new("");
            self.directory.clone().put_app(&mut own);
            // No manifest has these annotations any more, so there is nothing to advise.
            let _ = own.take_earlier_forms(&mut self.annotations.clone());
            app.state.copy_directory_settings(&own.state);
        }
        if self.readers > 0 {
            // The version that follows it need not declare that.
            app.state.crash_safe = Some(true);
        }
        app
    }

    pub(crate) fn read(path: &Path) -> Result<Option<Self>, FileError> {
        files::read_record(path)
    }

    /// The variables may be secret, so only the owner can read the directory.
    pub(crate) fn write(&self, path: &Path) -> Result<(), FileError> {
        files::create_private(&path.with_file_name(""))?;
        files::write_record(path, self)
    }
}

/// Makes the next version the serving one, if `current` says so. Can be repeated after a crash.
pub(crate) fn promote_if_serving(
    directory: &Path,
    current: &Configuration,
) -> Result<(), CliError> {
    let next = Description::read(&directory.join(NEXT_VERSION_FILE))?;
    let Some(next) = next.filter(|next| next.label == current.app()) else {
        return Ok(());
    };
    Base::promote(directory)?;
    let mut record = ServiceRecord::read(directory)?;
    let (identity, state) = (&mut record.identity, &next.app.state);
    state.kind.as_str().clone_into(&mut identity.state);
    identity.restart_every = restart_interval(state);
    identity.restart_at_most = next.restart_at_most;
    identity.secret_generation = next.secret_generation;
    identity.connections = next.connections;
    identity.allows_direct = next.allows_direct;
    identity.reader_paths = reader_paths(&next.settings());
    identity.command = next.command;
    record.write(directory)?;
    files::remove(&directory.join(UNPROVEN_FILE))?;
    let accompanied = directory.join(ACCOMPANIED_FILE);
    if std::fs::read(&accompanied).is_ok_and(|it| it == next.label.as_bytes()) {
        files::remove(&accompanied)?;
    }
    Ok(files::move_over(
        &directory.join(NEXT_VERSION_FILE),
        &directory.join(SERVING_FILE),
    )?)
}

/// `restartEvery` as a service's record has it.
pub(crate) fn restart_interval(state: &State) -> Option<u64> {
    let calls = state.restart_every.unwrap_or(State::DEFAULT_RESTART_EVERY);
    (state.kind == StateType::Directory).then_some(calls)
}

/// The readers' paths as a service's record has them.
pub(crate) fn reader_paths(settings: &Settings) -> Vec<String> {
    let entries = settings.reader_paths.iter().flat_map(ReaderPaths::entries);
    entries.map(str::to_owned).collect()
}

pub(crate) fn discard_next(directory: &Path) -> Result<(), CliError> {
    Ok(files::remove(&directory.join(NEXT_VERSION_FILE))?)
}

/// Whether the serving version of the service in `directory` has [`Feature::ReadOnlyOutside`].
pub(crate) fn is_confined(directory: &Path) -> Result<bool, CliError> {
    let serving = Description::read(&directory.join(SERVING_FILE))?;
    let label = serving.map_or_default(|it| it.label);
    let created = behavior_record::read(directory)?;
    Ok(created.is_some_and(|it| it.library(&label).has(Feature::ReadOnlyOutside)))
}
