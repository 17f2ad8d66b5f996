//! A service whose peer links pass through relays, and whose apps run in this process.
//!
//! `byz run` creates it and writes the sidecars' files. The sidecars are then started without it.

mod app;

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr};
use std::process::{Command, Stdio};
use std::time::Duration;

use serde_json::{Value, json};

use crate::console::Console;
use crate::eventually::eventually;
use crate::group::Group;
use crate::programs::program;
use crate::relay::Relay;
use crate::service::{Launch, Service};
pub use app::App;

/// Dropping it kills its sidecars.
pub struct Relayed {
    sidecars: BTreeMap<u8, Group>,
    /// By dialer and listener. A replica sends on the connection that it dialed.
    relays: BTreeMap<(u8, u8), Relay>,
    apps: Vec<App>,
    service: Service,
}

impl Relayed {
    /// What `byz run` creates the service with. Its app is replaced afterwards.
    pub fn launch(options: &[&str]) -> Launch {
        Launch::command(&[&program("target").display().to_string()]).with_options(options)
    }

    /// Starts four replicas whose links each take `delay`, and waits until they are ready.
    pub async fn start(launch: Launch, delay: Duration) -> Self {
        let mut service = launch.start().await;
        service.stop().await;
        let (mut relays, mut apps) = (BTreeMap::new(), Vec::new());
        for from in service.replicas() {
            let (app, mut config) = (App::start().await, configuration(&service, from));
            config["app"]["address"] = json!(app.address());
            for to in service.replicas().filter(|to| *to != from) {
                let port = SocketAddr::from((Ipv4Addr::LOCALHOST, service.peer_port(to)));
                let relay = Relay::start(port, delay).await;
                config["peers"][usize::from(to)] = json!(relay.address());
                relays.insert((from, to), relay);
            }
            let directory = service.replica_directory(from);
            // The stop began a view change, and a replica that had joined it would sit out that view.
            std::fs::remove_dir_all(directory.join("ledger")).expect("it has a data directory");
            let _ = std::fs::remove_file(directory.join("keys/has-voted"));
            let file = directory.join("sidecar.json");
            std::fs::write(file, config.to_string()).expect("its files can be written");
            apps.push(app);
        }
        let mut relayed = Self {
            sidecars: BTreeMap::new(),
            relays,
            apps,
            service,
        };
        for replica in relayed.service.replicas() {
            relayed.restart(replica);
        }
        for replica in relayed.service.replicas() {
            let is_ready = async || relayed.service.is_ready(replica).await.then_some(());
            eventually("a relayed replica is ready", is_ready).await;
        }
        relayed
    }

    pub const fn service(&self) -> &Service {
        &self.service
    }

    pub fn app(&self, replica: u8) -> &App {
        &self.apps[usize::from(replica)]
    }

    /// Mutes the links for which `open`, given sender and receiver, is false, and opens the others.
    pub fn keep_links(&self, open: impl Fn(u8, u8) -> bool) {
        for ((from, to), relay) in &self.relays {
            relay.mute(!open(*from, *to));
        }
    }

    /// SIGKILL to a sidecar.
    pub fn kill(&mut self, replica: u8) {
        self.sidecars.remove(&replica);
    }

    /// Kills a sidecar if it runs, and starts another, for which the app has restarted too.
    pub fn restart(&mut self, replica: u8) {
        self.kill(replica);
        let config = configuration(&self.service, replica);
        let instance = config["app"]["instanceFile"].as_str();
        let instance = instance.expect("byz run names an instance file");
        std::fs::write(instance, fastrand::u64(..).to_string()).expect("it can be written");
        let directory = self.service.replica_directory(replica);
        let mut command = Command::new(program("byz"));
        command.args(["sidecar", "--config"]);
        // It ends when this pipe closes.
        command
            .arg(directory.join("sidecar.json"))
            .stdin(Stdio::piped());
        Console::new(&directory.join("sidecar.log")).attach(&mut command);
        self.sidecars.insert(replica, Group::start(&mut command));
    }

    /// How many tentative calls a replica has counted as `used` or as `discarded`.
    pub async fn tentative_calls(&self, replica: u8, outcome: &str) -> f64 {
        let series = format!("byzantine_tentative_executions_total{{outcome=\"{outcome}\"}}");
        let metrics = self.service.metrics(replica).await;
        let value = metrics.and_then(|it| it.value(&series));
        value.expect("a running sidecar has this series")
    }
}

fn configuration(service: &Service, replica: u8) -> Value {
    let text = std::fs::read(service.replica_directory(replica).join("sidecar.json"));
    serde_json::from_slice(&text.expect("byz run has written it")).expect("it is JSON")
}
