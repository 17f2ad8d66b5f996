//! The sidecars' configuration files.

use byzantine_proof::INITIAL_VERSION;
use byzantine_resource::{Determinism, MAX_REPLICAS, add_state_logs, add_stop_settings};
use byzantine_sidecar::Config;
use byzantine_sidecar::executor::determinism::Inputs;
use serde_json::{Value, json};

use super::directory::RunDirectory;
use super::plan::Plan;
use super::version::Version;
use crate::app::control::Control;
use crate::error::CliError;
use crate::files;

/// Writes a replica's file anew, since options may have changed, and what its app is started with:
/// an app may be quicker than its sidecar.
///
/// # Errors
/// [`CliError::Write`], or what the sidecar would refuse.
pub(super) fn write(version: &Version, replica: usize, app_port: u16) -> Result<(), CliError> {
    let Version { label, plan, run } = version;
    let mut config = configuration(plan, run, replica, app_port);
    if label != INITIAL_VERSION {
        config["app"]["version"] = json!(label);
    }
    if let Some(view) = run
        .project_copy(replica)
        .filter(|_| plan.has_directory_state())
    {
        let (replica, section) = (run.replica(replica), &mut config["directory"]);
        section["roots"] = json!(view.prepare_roots()?);
        section["control"] = json!(Control::of(&replica).socket());
        section["displaced"] = json!(replica.0.join("displaced"));
    }
    let text = serde_json::to_vec_pretty(&config).expect("it is JSON already");
    let read: Config = serde_json::from_value(config).expect("a manifest's settings are known");
    read.check()
        .map_err(byzantine_sidecar::SidecarError::from)?;
    let behavior = super::creation::behavior(&plan.directory)?;
    Inputs::open_with(&read.app, behavior.unwrap_or_default())?;
    files::write_atomically(&run.replica(replica).configuration(), &text)
}

fn configuration(plan: &Plan, run: &RunDirectory, replica: usize, app_port: u16) -> Value {
    let (directory, spec) = (run.replica(replica), &plan.service.spec);
    let local = |port: u16| format!("127.0.0.1:{port}");
    let first = plan.port_of(replica);
    let mut config = spec.sidecar_settings(&spec.http);
    add_stop_settings(&plan.service.metadata.annotations, &mut config);
    add_state_logs(&plan.service.metadata.annotations, &mut config);
    config["app"]["address"] = json!(local(app_port));
    config["app"]["instanceFile"] = json!(directory.instance());
    config["app"]["secret"] = json!(run.secret());
    if spec.app.determinism() == Determinism::Provided {
        let (library, page) = (run.library(replica), directory.page());
        config["app"]["determinism"] =
            json!({"library": library, "page": page, "start": run.created()});
    }
    config["replica"] = json!(replica);
    config["membership"] = json!(run.membership_file());
    config["keys"] = json!(directory.keys());
    config["data"] = json!(directory.ledger());
    config["listen"] =
        json!({"http": local(first), "peer": local(first + 1), "admin": local(first + 2)});
    let gateways = (0..plan.replicas().max(replica + 1)).map(|other| plan.port_of(other));
    config["http"]["loopbackPorts"] = gateways.collect();
    // Addresses in a configuration would outlast --port, so every number that may join is listed.
    let peers = 0..MAX_REPLICAS as usize;
    let peers = peers.map(|other| local(plan.port_of(other).saturating_add(1)));
    config["peers"] = peers.collect();
    config["log"] = json!({"format": "text", "level": plan.log_level});
    config
}
