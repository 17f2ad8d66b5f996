//! Sets up the part of a sidecar that calls the app, for one instance.

use std::path::{Path, PathBuf};

use byzantine_behavior::LibraryVersion;
use byzantine_cli_base::files;
use byzantine_config::{App, AppState, Determinism as Files};
use byzantine_determinism::{OutboundPolicy, Secret};
use byzantine_executor::SoloApp;
use byzantine_host::app::launch::Preload;
use byzantine_host::app::options::StateOption;
use byzantine_host::app::renewal::renew_instance;
use byzantine_proof::Digest;
use byzantine_resource::{Determinism, StateType};

use super::settings::Settings;
use crate::error::CliError;
use crate::local::exchange;

pub(crate) fn page_in(directory: &Path) -> PathBuf {
    directory.join("page")
}

/// The seed of a request's random numbers. Saved recordings depend on the seeds for a `salt` of 0.
pub(crate) fn seed(ordinal: u64, salt: u64) -> Digest {
    exchange::seed(ordinal + (salt << 48))
}

/// The paths of the preloaded library and its shared page, if determinism is provided.
pub(crate) fn preload(determinism: Determinism, directory: &Path) -> Option<Preload> {
    (determinism == Determinism::Provided).then(|| Preload {
        library: directory.join("libbyzantine.so"),
        page: page_in(directory),
        behavior: LibraryVersion::LATEST,
    })
}

/// Creates in `directory` the files that the app needs at its start, and returns the caller for an
/// app on `port`.
pub(crate) fn open(
    settings: &Settings,
    determinism: Determinism,
    (directory, port): (&Path, u16),
    policy: &OutboundPolicy,
) -> Result<SoloApp, CliError> {
    // The secret protects nothing here, but must be the same for all instances.
    let secret = directory.join("secret");
    files::write_atomically(&secret, Secret::new([0; 32]).to_hex().as_bytes())?;
    renew_instance(&directory.join("instance"))?;
    let app = App {
        address: format!("127.0.0.1:{port}"),
        instance_file: None,
        health_path: settings.health.as_ref().map(|it| it.target.clone()),
        timeout: settings.timeout,
        concurrent_reads: false,
        read_only_paths: Vec::new(),
        tentative_execution: false,
        secret,
        determinism: preload(determinism, directory).map(|it| Files {
            library: it.library,
            page: it.page,
            start: settings.time(0),
        }),
        state: AppState {
            kind: StateType::from(settings.state).into(),
            ..AppState::default()
        },
        version: None,
    };
    Ok(SoloApp::open(
        app,
        settings.responder.clone(),
        policy,
        directory,
    )?)
}

/// The outbound policy of an instance. If direct calls are allowed, only a replay is blocked, because
/// the other instances stand for replicas that serve.
pub(crate) fn policy(settings: &Settings, is_replay: bool) -> OutboundPolicy {
    let mut policy = OutboundPolicy {
        refuses_direct: settings.refuses_direct(),
        blocks_replays: is_replay && settings.blocks_replays(),
        has_database: settings.state == StateOption::Durable,
        ..OutboundPolicy::default()
    };
    policy
        .database_ports
        .clone_from(&settings.outbound.database_ports);
    policy
}
