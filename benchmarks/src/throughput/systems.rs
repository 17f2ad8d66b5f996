//! Starts the systems of one case.

use std::net::SocketAddr;
use std::path::Path;

use byzantine_harness::programs::program;
use byzantine_harness::servers::Proxy;
use byzantine_harness::{Launch, Service};

use crate::measuring::processes::Processes;
use crate::measuring::workload::Workload;
use crate::measuring::{launch_counter, start_replicas};
use crate::throughput::cases::{Case, Kind, Section};

/// Dropping it ends all of them.
pub(crate) struct Systems<'a> {
    case: Case,
    go_programs: &'a Path,
    processes: Processes,
    proxy: Option<Proxy>,
    service: Service,
    release: Option<Service>,
}

impl<'a> Systems<'a> {
    /// Starts Byzantine, which also waits until no test uses the machine, and the `baseline`'s.
    pub(crate) async fn new(case: Case, go_programs: &'a Path, baseline: Option<&Path>) -> Self {
        let launch = match case.section {
            Section::Wallet => Launch::wallet_with("").with_options(&["--no-project"]),
            _ => launch_counter(go_programs),
        };
        let start = async |launch| start_replicas(launch, case.replicas).await;
        let service = start(launch.clone()).await;
        let release = match baseline.filter(|_| case.section.systems().contains(&Kind::Release)) {
            Some(programs) => Some(start(launch.run_by(&programs.join("byz"))).await),
            None => None,
        };
        Self {
            case,
            go_programs,
            processes: Processes::new(),
            proxy: None,
            service,
            release,
        }
    }

    /// Those of the case, without the release if there is no baseline.
    pub(crate) fn kinds(&self) -> Vec<Kind> {
        let all = self.case.section.systems().iter().copied();
        all.filter(|it| *it != Kind::Release || self.release.is_some())
            .collect()
    }

    /// The service behind a system.
    pub(crate) fn service(&self, kind: Kind) -> &Service {
        let release = self.release.as_ref().filter(|_| kind == Kind::Release);
        release.unwrap_or(&self.service)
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
            Kind::Proxy => {
                let proxy = self.proxy.insert(Proxy::start(&self.service).await);
                (vec![proxy.address()], workload)
            }
            Kind::Release | Kind::Byzantine => {
                let service = self.service(kind);
                let gateways = service.replicas().map(|it| service.gateway_address(it));
                (gateways.collect(), workload.proved())
            }
        }
    }
}
