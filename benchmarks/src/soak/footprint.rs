//! What each replica takes: resident memory of its processes, and blocks on disk.

use std::fmt::Write as _;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use byzantine_harness::group;
use nix::unistd::{Pid, SysconfVar, sysconf};
use tokio::sync::watch;
use tokio::time::MissedTickBehavior;

/// Between two samples.
const INTERVAL: Duration = Duration::from_secs(5);

/// What was seen at one moment.
#[derive(Debug, Clone)]
pub(super) struct Sample {
    /// Since the start.
    pub(super) at: Duration,
    /// Payments acknowledged so far.
    pub(super) acknowledged: usize,
    pub(super) replicas: Vec<Taken>,
}

/// Bytes that one replica takes.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Taken {
    /// Resident memory of the sidecar; none while it is down.
    pub(super) sidecar: Option<u64>,
    pub(super) app: Option<u64>,
    pub(super) ledger: u64,
    pub(super) journal: u64,
    pub(super) snapshots: u64,
    pub(super) data: u64,
}

/// Takes samples of the replicas below a data directory until it is told to stop.
pub(super) async fn sample(
    data: PathBuf,
    acknowledged: watch::Receiver<usize>,
    mut stopped: watch::Receiver<bool>,
) -> Vec<Sample> {
    let (started, mut samples) = (Instant::now(), Vec::new());
    let mut ticks = tokio::time::interval(INTERVAL);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        tokio::select! {
            _ = ticks.tick() => {}
            _ = stopped.changed() => return samples,
        }
        samples.push(Sample {
            at: started.elapsed(),
            acknowledged: *acknowledged.borrow(),
            replicas: (0..4)
                .map(|replica| taken(&data.join(format!("replica-{replica}"))))
                .collect(),
        });
    }
}

fn taken(replica: &Path) -> Taken {
    Taken {
        sidecar: group::with_argument(&replica.join("sidecar.json")).and_then(resident),
        app: group::in_file(&replica.join("app.pid")).and_then(resident),
        ledger: blocks(&replica.join("ledger/ledger.redb")),
        journal: blocks(&replica.join("ledger/journal")),
        snapshots: blocks(&replica.join("ledger/snapshots")),
        data: blocks(&replica.join("app")),
    }
}

/// Resident memory in bytes.
fn resident(pid: Pid) -> Option<u64> {
    let text = std::fs::read_to_string(format!("/proc/{pid}/statm")).ok()?;
    let pages: u64 = text.split(' ').nth(1)?.parse().ok()?;
    let page = sysconf(SysconfVar::PAGE_SIZE).ok()??;
    Some(pages * u64::try_from(page).ok()?)
}

/// Bytes that a file, or all files of a directory, take on disk; holes take none.
fn blocks(path: &Path) -> u64 {
    let Ok(found) = std::fs::symlink_metadata(path) else {
        return 0;
    };
    if found.is_dir() {
        let entries = std::fs::read_dir(path).into_iter().flatten().flatten();
        return entries.map(|entry| blocks(&entry.path())).sum();
    }
    found.blocks() * 512
}

/// Writes the samples as comma-separated values, a line for each replica.
pub(super) fn write(path: &Path, samples: &[Sample]) {
    let mut text = String::from(
        "seconds,acknowledged,replica,sidecar_rss,app_rss,ledger,journal,snapshots,app_data\n",
    );
    for sample in samples {
        for (number, taken) in sample.replicas.iter().enumerate() {
            let memory = |bytes: Option<u64>| bytes.map_or(String::new(), |it| it.to_string());
            let (sidecar, app) = (memory(taken.sidecar), memory(taken.app));
            let (seconds, acknowledged) = (sample.at.as_secs_f64(), sample.acknowledged);
            let _ = writeln!(
                text,
                "{seconds:.1},{acknowledged},{number},{sidecar},{app},{},{},{},{}",
                taken.ledger, taken.journal, taken.snapshots, taken.data
            );
        }
    }
    std::fs::write(path, text).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
    println!("{} samples: {}", samples.len(), path.display());
}
