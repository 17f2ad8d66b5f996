//! A bounded service on small volumes, whose clocks jump between two rounds of requests.

use std::fs;
use std::path::Path;
use std::time::{Duration, Instant};

use byzantine_harness::Launch;
use byzantine_harness::machine::Machine;
use byzantine_harness::reconfigure::apply;
use byzantine_harness::volume::Volume;
use serde_json::json;

use super::App;
use crate::endurance::run::Run;
use crate::measuring::workload::Workload;
use crate::measuring::{float, median};

pub(super) const CLIENTS: u32 = 48;

/// So many requests take five minutes of agreed time, which is ten a second.
const ROUND: u32 = 3000;
const ROUND_SECONDS: i64 = 300;

/// No round takes as long in real time.
const PATIENCE: Duration = Duration::from_hours(1);

/// The rounds over which disk use, memory and throughput are measured.
const MEASURED_ROUNDS: usize = 20;

/// The replica that is replaced. It serves no clients, and has no small volume of its own.
const REPLACED: u8 = 3;

/// The restarts of which the median is taken.
const RESTARTS: u8 = 3;

/// A new member replays the requests since the last snapshot, so its time depends on the moment.
/// So many replacements are spread over one round, which is about the time between two snapshots.
const JOINS: u32 = 10;

/// How many of the service's last warnings follow a failed request.
const SHOWN_WARNINGS: usize = 20;

/// The file system in memory that holds everything else, in MiB.
const HOME_MEGABYTES: u32 = 8192;

/// What a replica takes after so many requests.
pub(super) struct Figures {
    pub(super) requests: u32,
    pub(super) horizon: u64,
    pub(super) disk_mib: f64,
    pub(super) memory_mib: f64,
    pub(super) restart_seconds: f64,
    pub(super) join_seconds: f64,
}

/// The fields are dropped in this order.
pub(super) struct Bounded {
    volumes: Vec<Volume>,
    run: Run,
    machine: Machine,
    _home: Volume,
    _directory: tempfile::TempDir,
}

impl Bounded {
    pub(super) async fn start(app: App, programs: &Path, megabytes: u32) -> Result<Self, String> {
        let unmounted = |error| format!("cannot mount a volume: {error}");
        let directory = tempfile::tempdir().expect("a temporary directory can be created");
        let place = directory.path().join("home");
        fs::create_dir(&place).expect("the directory is writable");
        let home = Volume::mount(&place, HOME_MEGABYTES).map_err(unmounted)?;
        let machine = Machine::preloaded(directory.path());
        let (launch, workload) = launch(app, programs, directory.path());
        let mut service = launch.on(&machine).in_directory(&place).start().await;
        service.stop().await;
        let ledgers = (0..REPLACED).map(|it| service.replica_directory(it).join("ledger"));
        let volumes = ledgers.map(|it| Volume::mount(&it, megabytes));
        let volumes = volumes.collect::<Result<_, _>>().map_err(unmounted)?;
        service.start().await;
        Ok(Self {
            volumes,
            run: Run::of(service, 0..REPLACED, workload.proved(), CLIENTS).await?,
            machine,
            _home: home,
            _directory: directory,
        })
    }

    /// What a request adds to a volume. The clocks stand still, so nothing is pruned yet.
    pub(super) async fn bytes_per_request(&mut self) -> Result<f64, String> {
        self.run.send(PATIENCE, ROUND).await?;
        let before = self.disk_mib();
        let (requests, _) = self.run.send(PATIENCE, 4 * ROUND).await?;
        let bytes = (self.disk_mib() - before) * f64::from(1 << 20) / float(requests);
        eprintln!("a request takes {bytes:.0} bytes");
        Ok(bytes)
    }

    /// Sends requests until there have been so many, and measures at the replica `victim`.
    pub(super) async fn measure_after(
        &mut self,
        requests: f64,
        victim: u8,
    ) -> Result<Figures, String> {
        let mut samples = Vec::new();
        // Both times, a restart must have equally many calls to replay since the last restart point.
        let rest = ROUND - self.run.sent % ROUND;
        self.run.send(PATIENCE, rest).await?;
        while samples.is_empty() || f64::from(self.run.sent) < requests {
            let rate = f64::from(ROUND) / self.round().await?.as_secs_f64();
            let memory = self
                .run
                .memory_mib(0)
                .ok_or("a sidecar has ended under load")?;
            let (sent, disk) = (self.run.sent, self.disk_mib());
            samples.push((disk, memory));
            if samples.len() % 10 == 0 {
                eprintln!(
                    "{sent:>9} of {requests:.0}  {rate:>6.0}/s  disk {disk:.0} MiB, memory {memory:.0} MiB"
                );
            }
        }
        let last = &samples[samples.len().saturating_sub(MEASURED_ROUNDS)..];
        let horizon = self.run.service.horizon(0).await;
        Ok(Figures {
            requests: self.run.sent,
            horizon: horizon.ok_or("replica 0 has no status")?,
            disk_mib: median(last.iter().map(|it| it.0)),
            memory_mib: median(last.iter().map(|it| it.1)),
            restart_seconds: self.run.restarts(victim, RESTARTS).await?,
            join_seconds: self.joins().await?,
        })
    }

    /// The two take turns, so both meet the same machine.
    pub(super) async fn throughput_relative_to(&mut self, new: &mut Self) -> Result<f64, String> {
        let (mut own, mut other) = (Duration::ZERO, Duration::ZERO);
        for _ in 0..MEASURED_ROUNDS {
            own += self.round().await?;
            other += new.round().await?;
        }
        Ok(other.as_secs_f64() / own.as_secs_f64())
    }

    /// The median seconds from the command that replaces a member until the new one is ready.
    async fn joins(&mut self) -> Result<f64, String> {
        let mut times = Vec::new();
        for _ in 0..JOINS {
            let started = Instant::now();
            apply(&self.run.service, &["--replace", &REPLACED.to_string()]).await;
            self.run.service.ready(REPLACED).await;
            times.push(started.elapsed().as_secs_f64());
            eprintln!("a new member has joined in {:.2?}", started.elapsed());
            self.part_of_round(JOINS).await?;
        }
        Ok(median(times))
    }

    async fn round(&mut self) -> Result<Duration, String> {
        self.part_of_round(1).await
    }

    /// No request is in flight while the clocks jump, so no key expires before its time.
    async fn part_of_round(&mut self, parts: u32) -> Result<Duration, String> {
        let sent = self.run.send(PATIENCE, ROUND / parts).await;
        let (_, elapsed) = sent.map_err(|error| self.with_warnings(error))?;
        self.machine.advance(ROUND_SECONDS / i64::from(parts));
        Ok(elapsed)
    }

    /// The logs are deleted with the service, and a failure can take most of an hour to repeat.
    fn with_warnings(&self, error: String) -> String {
        let console = self.run.service.console();
        let is_warning = |line: &&str| line.contains("WARN") || line.contains("ERROR");
        let warnings: Vec<_> = console.lines().filter(is_warning).collect();
        let last = &warnings[warnings.len().saturating_sub(SHOWN_WARNINGS)..];
        last.iter().fold(error, |text, line| text + "\n" + line)
    }

    fn disk_mib(&self) -> f64 {
        let bytes = self.volumes[0].used().expect("the volume is mounted");
        float(usize::try_from(bytes).unwrap_or(usize::MAX)) / f64::from(1 << 20)
    }
}

/// Snapshots are frequent enough for the requests between two of them to fit into a small volume.
fn launch(app: App, programs: &Path, directory: &Path) -> (Launch, Workload) {
    let (command, state, workload) = match app {
        App::Wallet => (
            json!(["wallet", "--data", "{data}"]),
            json!({
                "type": "Durable", "mountPath": "/data",
                "appliedPath": "/byzantine/applied", "snapshotPath": "/byzantine/snapshot",
            }),
            Workload::pay(),
        ),
        App::Directory => (
            json!([programs.join("counter"), "{data}/count"]),
            json!({"type": "Directory", "path": "/data", "restartEvery": ROUND}),
            Workload::add(100),
        ),
    };
    let manifest = json!({
        "apiVersion": "byzantine.dev/v1alpha1",
        "kind": "ByzantineService",
        "metadata": {"name": "history"},
        "spec": {
            "app": {"image": "app", "command": ["app"], "local": {"command": command}, "state": state},
            "consensus": {"checkpointInterval": 16},
            "http": {"keyRetention": "1m"},
            "storage": {"ledger": {"history": "Bounded", "keepBodies": "20m"}},
        },
    });
    let file = directory.join("service.json");
    fs::write(&file, manifest.to_string()).expect("the directory is writable");
    let options = ["-f", &file.display().to_string(), "--no-project"];
    (Launch::command(&[]).with_options(&options), workload)
}
