//! A service under load, whose sidecars are sampled and restarted.

use std::ops::Range;
use std::time::{Duration, Instant};

use byzantine_harness::comeback::caught_up;
use byzantine_harness::service::Part;
use byzantine_harness::{Launch, Service};

use crate::endurance::history::Slice;
use crate::measuring::clients::{Clients, Pace};
use crate::measuring::machine::field;
use crate::measuring::workload::Workload;
use crate::measuring::{float, median};

const SLICE: Duration = Duration::from_secs(5);

/// Short enough to time a restart of a tenth of a second.
const POLL: Duration = Duration::from_millis(5);

/// Enough for a restart that replays the whole history, which must be measured, not just refused.
const RESTART_TIMEOUT: Duration = Duration::from_mins(30);

pub(crate) struct Run {
    pub(crate) service: Service,
    workload: Workload,
    clients: Clients,
    client_count: u32,
    pub(crate) sent: u32,
    pub(crate) slices: Vec<Slice>,
}

impl Run {
    pub(crate) async fn start(
        launch: Launch,
        workload: Workload,
        clients: u32,
    ) -> Result<Self, String> {
        let service = launch.start().await;
        let gateways = service.replicas();
        Self::of(service, gateways, workload, clients).await
    }

    /// A running service, whose clients use only these gateways.
    pub(crate) async fn of(
        service: Service,
        gateways: Range<u8>,
        workload: Workload,
        clients: u32,
    ) -> Result<Self, String> {
        workload.prepare(service.gateway_address(0)).await?;
        let gateways: Vec<_> = gateways.map(|it| service.gateway_address(it)).collect();
        Ok(Self {
            clients: Clients::new(&gateways, clients as usize, &workload).await,
            client_count: clients,
            service,
            workload,
            sent: 0,
            slices: Vec::new(),
        })
    }

    /// Records slices until the service has had `total` requests.
    pub(crate) async fn load_until(&mut self, total: u32) -> Result<(), String> {
        while self.sent < total {
            self.record(SLICE, total - self.sent).await?;
        }
        Ok(())
    }

    /// Loads each service for `duration`. They take turns, so both meet the same machine.
    pub(crate) async fn alternate_with(
        &mut self,
        other: &mut Self,
        mut duration: Duration,
    ) -> Result<(), String> {
        while !duration.is_zero() {
            let elapsed = self.record(SLICE.min(duration), u32::MAX).await?;
            other.record(SLICE.min(duration), u32::MAX).await?;
            duration = duration.saturating_sub(elapsed);
        }
        Ok(())
    }

    async fn record(&mut self, duration: Duration, requests: u32) -> Result<Duration, String> {
        let (requests, elapsed) = self.send(duration, requests).await?;
        let memory_mib = self.service.replicas().map(|it| self.memory_mib(it));
        let memory_mib: Option<Vec<f64>> = memory_mib.collect();
        let memory_mib = memory_mib.ok_or("a sidecar has ended under load")?;
        let (sent, rate) = (self.sent, float(requests) / elapsed.as_secs_f64());
        eprintln!("{sent:>9} requests {rate:>7.0}/s  sidecars: {memory_mib:.1?} MiB");
        self.slices.push(Slice {
            requests,
            elapsed,
            memory_mib,
        });
        Ok(elapsed)
    }

    /// Any failed request ends the run.
    pub(crate) async fn send(
        &mut self,
        duration: Duration,
        requests: u32,
    ) -> Result<(usize, Duration), String> {
        let tally = self.clients.run(Pace::Closed { duration, requests }).await;
        if tally.failed() > 0 {
            return Err(format!(
                "requests failed after {}: {:?}",
                self.sent, tally.errors
            ));
        }
        self.sent += u32::try_from(tally.latencies.len()).expect("the limit is a u32");
        Ok((tally.latencies.len(), tally.elapsed))
    }

    pub(crate) fn memory_mib(&self, replica: u8) -> Option<f64> {
        let pid = self.service.pid(replica, Part::Sidecar)?;
        let status = std::fs::read_to_string(format!("/proc/{pid}/status")).ok()?;
        let kib: f64 = field(&status, "VmRSS")?.strip_suffix(" kB")?.parse().ok()?;
        Some(kib / 1024.0)
    }

    /// The median seconds of some restarts. Each follows new requests, so each has writes to recover.
    pub(crate) async fn restarts(&mut self, replica: u8, count: u8) -> Result<f64, String> {
        let mut times = Vec::new();
        for _ in 0..count {
            self.send(SLICE, self.client_count).await?;
            caught_up(&mut self.service, replica).await;
            let seconds = self.restart(replica).await?.as_secs_f64();
            eprintln!(
                "{:>9} requests: replica {replica} restarted in {seconds:.2} s",
                self.sent
            );
            times.push(seconds);
        }
        Ok(median(times))
    }

    /// Kills a sidecar, and times its successor until it is ready and has served a request. The
    /// pause before `byz run` starts that successor is left out: it would dilute the ratio.
    async fn restart(&mut self, replica: u8) -> Result<Duration, String> {
        let service = &self.service;
        let killed = service.pid(replica, Part::Sidecar);
        service.kill(replica, Part::Sidecar);
        poll(async || {
            service
                .pid(replica, Part::Sidecar)
                .is_some_and(|it| Some(it) != killed)
        })
        .await?;
        let started = Instant::now();
        poll(async || service.is_ready(replica).await).await?;
        let mut client = Clients::new(&[service.gateway_address(replica)], 1, &self.workload).await;
        let (duration, requests) = (SLICE, 1);
        poll(async || {
            client
                .run(Pace::Closed { duration, requests })
                .await
                .failed()
                == 0
        })
        .await?;
        self.sent += 1;
        Ok(started.elapsed())
    }
}

async fn poll(mut done: impl AsyncFnMut() -> bool) -> Result<(), String> {
    let started = Instant::now();
    while !done().await {
        if started.elapsed() > RESTART_TIMEOUT {
            return Err(format!(
                "a killed sidecar is not back after {RESTART_TIMEOUT:?}"
            ));
        }
        tokio::time::sleep(POLL).await;
    }
    Ok(())
}
