//! The sidecars' configuration files.

use std::net::{Ipv4Addr, SocketAddr};

use byzantine_cli_base::files;
use byzantine_config::{self as config, ConfigFile, Listen, Log, LogFormat, Reader};
use byzantine_executor::determinism::Inputs;
use byzantine_host::app::control::Control;
use byzantine_proof::INITIAL_VERSION;
use byzantine_resource::{Determinism, MAX_REPLICAS};

use super::directory::RunDirectory;
use super::plan::Plan;
use super::readers::Place;
use super::version::Version;
use crate::error::CliError;

/// Writes a replica's file anew, since options may have changed, and what its app is started with:
/// an app may be quicker than its sidecar.
///
/// # Errors
/// A failed write, or what the sidecar would refuse.
pub(super) fn write(
    version: &Version,
    replica: usize,
    app_port: u16,
    places: &[Place],
) -> Result<(), CliError> {
    let Version { label, plan, run } = version;
    let mut file = configuration(plan, run, replica, app_port);
    let (config, home) = (&mut file.config, run.replica(replica));
    config.app.version = (label != INITIAL_VERSION).then(|| label.clone());
    config.app.secret = run.secret(label);
    config.outbound = run.wiring(plan, replica)?.section;
    if let (Some(directory), Some(copy)) = (&mut config.directory, run.project_copy(replica)) {
        directory.roots = copy.prepare_roots()?;
        directory.control = Control::of(&home).socket().into();
        directory.displaced = home.0.join("displaced");
    }
    if let Some(readers) = &mut config.readers {
        let has_pages = config.app.determinism.is_some();
        readers.processes = places.iter().map(|it| reader(it, has_pages)).collect();
    }
    config.ledger.archive = super::archive::prepare(plan, replica)?;
    let checked = config.check();
    checked.map_err(byzantine_base::error::SidecarError::from)?;
    // The app may start before its sidecar.
    let inputs = Inputs::open(&config.app, version.library()?)?;
    inputs.watching_outbound(config)?.forget_outbound()?;
    Ok(files::write_record(&home.configuration(), &file)?)
}

fn reader(place: &Place, has_page: bool) -> Reader {
    let directory = place.files.directory();
    Reader::new(
        local(place.port).to_string(),
        Control::of(directory).socket().into(),
        has_page.then(|| directory.page()),
    )
}

fn local(port: u16) -> SocketAddr {
    SocketAddr::from((Ipv4Addr::LOCALHOST, port))
}

fn configuration(plan: &Plan, run: &RunDirectory, replica: usize, app_port: u16) -> ConfigFile {
    let (home, spec) = (run.replica(replica), &plan.service.spec);
    let mut file = spec.sidecar_config(&spec.http, &plan.service.metadata.annotations);
    let config = &mut file.config;
    config.app.address = local(app_port).to_string();
    config.app.instance_file = Some(home.instance());
    let is_provided = spec.app.determinism() == Determinism::Provided;
    config.app.determinism = is_provided.then(|| config::Determinism {
        library: run.library(replica),
        page: home.page(),
        start: run.created(),
    });
    config.replica = u8::try_from(replica).unwrap_or(config::UNNUMBERED);
    config.membership = run.membership_file();
    config.keys = home.keys();
    config.data = home.ledger();
    let first = plan.port_of(replica);
    config.listen = Listen {
        http: local(first),
        peer: local(first + 1),
        admin: local(first + 2),
    };
    let gateways = (0..plan.replicas().max(replica + 1)).map(|other| plan.port_of(other));
    config.http.loopback_ports = gateways.collect();
    // Addresses in a configuration would outlast --port, so every number that may join is listed.
    let peers = (0..MAX_REPLICAS as usize).map(|other| plan.port_of(other).saturating_add(1));
    config.peers = peers.map(|port| local(port).to_string()).collect();
    config.log = Log {
        format: LogFormat::Text,
        level: plan.log_level.clone(),
    };
    file
}
