//! Starts the systems of one case.

use std::net::SocketAddr;
use std::path::Path;

use byzantine_harness::Service;
use byzantine_harness::programs::program;

use crate::measuring::workload::Workload;
use crate::measuring::{launch_counter, launch_wallet};
use crate::throughput::cases::{Case, Kind, Section};
use crate::throughput::processes::Processes;

/// Dropping it ends all of them.
pub(crate) struct Systems<'a> {
    case: Case,
    go_programs: &'a Path,
    processes: Processes,
    service: Service,
}

impl<'a> Systems<'a> {
    /// Starts Byzantine, which also waits until no test uses the machine.
    pub(crate) async fn new(case: Case, go_programs: &'a Path) -> Self {
        let launch = match case.section {
            Section::Wallet => launch_wallet(),
            _ => launch_counter(go_programs),
        };
        let faults = ((case.replicas - 1) / 3).to_string();
        let mut service = launch.with_options(&["--faults", &faults]).prepare().await;
        service.expect_replicas(case.replicas);
        service.start().await;
        Self {
            case,
            go_programs,
            processes: Processes::new(),
            service,
        }
    }

    /// Returns the addresses of a system, with its leader first, and what to send there.
    pub(crate) async fn start(&mut self, kind: Kind) -> (Vec<SocketAddr>, Workload) {
        let (app, workload) = match self.case.section {
            Section::Wallet => (program("wallet"), Workload::pay()),
            _ => (
                self.go_programs.join("counter"),
                Workload::add(self.case.bytes),
            ),
        };
        match kind {
            Kind::Bare => (vec![self.processes.serve(&app, &[]).await], workload),
            Kind::FanOut => {
                let mut apps = Vec::new();
                for _ in 0..self.case.replicas {
                    apps.push(self.processes.serve(&app, &[]).await.to_string());
                }
                let proxy = self.go_programs.join("fanout");
                (vec![self.processes.serve(&proxy, &apps).await], workload)
            }
            Kind::Etcd => (self.processes.etcd().await, Workload::put(self.case.bytes)),
            Kind::Byzantine => {
                let gateways = self
                    .service
                    .replicas()
                    .map(|it| self.service.gateway_address(it));
                (gateways.collect(), workload.proved())
            }
        }
    }
}
