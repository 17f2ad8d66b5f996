//! The systems that `overview` compares, and how each is started.

use std::net::SocketAddr;

use byzantine_harness::eventually::DEADLINE;
use byzantine_harness::exchange::Http;
use byzantine_harness::{Launch, Service};
use clap::ValueEnum;

use crate::measuring::processes::Processes;
use crate::measuring::workload::Workload;
use crate::measuring::{launch_counter, start_replicas};
use crate::overview::cometbft;
use crate::overview::programs::Programs;

/// Of each write.
const BYTES: usize = 100;

/// What `byz doctor` advises for an app on `SQLite`. The app's code is not in its directory.
const FLASK_OPTIONS: [&str; 4] = ["--state", "directory", "--crash-safe", "--no-project"];

/// Each has a table.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(super) enum App {
    Counter,
    Flask,
}

/// In the order of the tables' rows.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
pub(super) enum System {
    /// The counter on four replicas
    Default,
    /// The same with --connections reuse
    Reuse,
    /// The counter on four replicas of the baseline
    Baseline,
    /// Four validators with the built-in store
    Cometbft,
    /// Three members
    Etcd,
    /// The counter alone
    Bare,
    /// Flask alone
    FlaskBare,
    /// Flask on one replica
    #[value(name = "flask-1")]
    FlaskOne,
    /// Flask on four replicas
    #[value(name = "flask-4")]
    FlaskFour,
}

/// Dropping it ends the system and removes its files.
pub(super) struct Running {
    addresses: Vec<SocketAddr>,
    _processes: Processes,
    _service: Option<Service>,
}

impl Running {
    /// The primary or leader is first.
    pub(super) fn addresses(&self) -> &[SocketAddr] {
        &self.addresses
    }
}

impl System {
    /// As on the command line.
    pub(super) fn name(self) -> String {
        let value = self.to_possible_value().expect("no variant is skipped");
        value.get_name().to_owned()
    }

    pub(super) const fn app(self) -> App {
        match self {
            Self::FlaskBare | Self::FlaskOne | Self::FlaskFour => App::Flask,
            _ => App::Counter,
        }
    }

    pub(super) fn workload(self) -> Workload {
        match self {
            Self::Cometbft => Workload::commit(BYTES),
            Self::Etcd => Workload::put(BYTES),
            Self::Bare | Self::FlaskBare => Workload::add(BYTES),
            _ => Workload::add(BYTES).proved(),
        }
    }

    /// Returns when it serves.
    pub(super) async fn start(self, programs: &Programs) -> Running {
        let (mut processes, mut service) = (Processes::new(), None);
        let mut replicate = async |launch, replicas| {
            let service: &Service = service.insert(start_replicas(launch, replicas).await);
            let gateways = service.replicas().map(|it| service.gateway_address(it));
            gateways.collect::<Vec<_>>()
        };
        let counter = launch_counter(programs.go());
        let addresses = match self {
            Self::Default => replicate(counter, 4).await,
            Self::Reuse => replicate(counter.with_options(&["--connections", "reuse"]), 4).await,
            Self::Baseline => replicate(counter.run_by(programs.baseline()), 4).await,
            Self::Cometbft => cometbft::start(programs.go(), &mut processes).await,
            Self::Etcd => processes.etcd().await,
            Self::Bare => vec![processes.serve(&programs.go().join("counter"), &[]).await],
            Self::FlaskBare => {
                let command = programs.flask();
                vec![processes.serve(command[0].as_ref(), &command[1..]).await]
            }
            Self::FlaskOne => replicate(launch_flask(programs), 1).await,
            Self::FlaskFour => replicate(launch_flask(programs), 4).await,
        };
        if self.app() == App::Flask {
            await_workers(&addresses).await;
        }
        Running {
            addresses,
            _processes: processes,
            _service: service,
        }
    }
}

fn launch_flask(programs: &Programs) -> Launch {
    let command = programs.flask();
    let words: Vec<_> = command.iter().map(String::as_str).collect();
    Launch::command(&words).with_options(&FLASK_OPTIONS)
}

/// gunicorn listens before its worker has loaded the app, which would take up the whole warm-up.
async fn await_workers(addresses: &[SocketAddr]) {
    for address in addresses {
        let url = format!("http://{address}/");
        let response = Http::default().get(&url, DEADLINE).await;
        response.unwrap_or_else(|error| panic!("Flask does not respond: {error}"));
    }
}
