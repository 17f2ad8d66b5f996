//! Ports: the sidecars' must be free, the apps' are chosen.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::time::{Duration, Instant};

use byzantine_cli_base::files::paths::ReplicaDirectory;
use byzantine_cli_base::output;

use super::error::RunError;
use super::plan::Plan;
use crate::error::CliError;
use crate::service::activity::is_running;

/// What a sidecar listens for, by the distance from its gateway's port.
const PURPOSES: [&str; 3] = ["gateway port", "peer port", "admin port"];

/// How long the sidecars of a killed run may take to finish their requests.
const EARLIER_SIDECARS: Duration = Duration::from_secs(45);

/// The ports of one run.
#[derive(Debug, Clone)]
pub(super) struct Ports {
    /// Where each replica's app is to listen.
    apps: BTreeMap<usize, u16>,
}

impl Ports {
    /// The port of a replica's app. The ports of one that joins are checked now.
    pub(super) fn app(&mut self, plan: &Plan, replica: usize) -> Result<u16, CliError> {
        if let Some(port) = self.apps.get(&replica) {
            return Ok(*port);
        }
        plan.check_ports(replica + 1)?;
        let port = reserve_one(plan, replica, &mut Vec::new())?;
        self.apps.insert(replica, port);
        Ok(port)
    }

    pub(super) fn apps(&self) -> Vec<u16> {
        self.apps.values().copied().collect()
    }
}

/// Waits for the sidecars of a run that was killed, which still have their ports.
pub(super) async fn await_earlier_sidecars(plan: &Plan) {
    let ledger = |replica| ReplicaDirectory::of(&plan.directory, replica).ledger();
    let remain = || (0..plan.replicas()).any(|replica| is_running(&ledger(replica)));
    let began = Instant::now();
    if remain() {
        output::note("waiting for the sidecars of the last run to stop");
    }
    while remain() && began.elapsed() < EARLIER_SIDECARS {
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
}

/// Checks the sidecars' ports and finds one for every app: below the range from which the system
/// takes ports for outgoing connections if possible, so that a restarted app finds it free.
///
/// # Errors
/// [`RunError::PortInUse`].
pub(super) fn reserve(plan: &Plan) -> Result<Ports, CliError> {
    plan.check_ports(plan.replicas())?;
    let (mut held, mut apps) = (Vec::new(), BTreeMap::new());
    for replica in 0..plan.replicas() {
        apps.insert(replica, reserve_one(plan, replica, &mut held)?);
    }
    Ok(Ports { apps })
}

fn reserve_one(plan: &Plan, replica: usize, held: &mut Vec<TcpListener>) -> Result<u16, CliError> {
    let in_use = |port, purpose| {
        move |source| RunError::PortInUse {
            port,
            purpose,
            replica,
            source,
            suggestion: suggestion(plan),
        }
    };
    let first = plan.port_of(replica);
    for (port, purpose) in (first..).zip(PURPOSES) {
        held.push(listen(port).map_err(in_use(port, purpose))?);
    }
    let (listener, port) = app_port(first).map_err(in_use(first + 3, "app port"))?;
    held.push(listener);
    Ok(port)
}

fn app_port(first: u16) -> std::io::Result<(TcpListener, u16)> {
    let near = (first + 3..first + 10).find_map(|port| listen(port).ok().map(|held| (held, port)));
    if let Some(found) = near {
        return Ok(found);
    }
    let listener = listen(0)?;
    let port = listener.local_addr()?.port();
    Ok((listener, port))
}

fn listen(port: u16) -> std::io::Result<TcpListener> {
    // An app may listen on all addresses, which fails if anybody does so on this port.
    TcpListener::bind(SocketAddr::from((Ipv4Addr::UNSPECIFIED, port)))
}

/// Another range that is likely free.
fn suggestion(plan: &Plan) -> u16 {
    if plan.port < 60_000 {
        plan.port + 1000
    } else {
        15_080
    }
}
