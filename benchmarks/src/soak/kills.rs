//! Killing one process after the other, never two replicas at a time.

use std::ops::Range;
use std::time::{Duration, Instant};

use byzantine_harness::eventually::eventually;
use byzantine_harness::service::{Part, Service};
use fastrand::Rng;

/// How long it is quiet before a kill, in milliseconds.
const QUIET: Range<u64> = 5_000..25_000;

/// Before the end nobody is killed any more, so that the last samples show a whole service.
const PEACE: Duration = Duration::from_secs(20);

#[derive(Debug, Clone, Copy)]
pub(super) struct Kill {
    pub(super) replica: u8,
    pub(super) part: Part,
    /// How long it took until all replicas were ready again.
    pub(super) recovery: Duration,
}

/// Kills until the time is over, and waits for its end. Equal seeds kill alike.
pub(super) async fn repeat(service: &mut Service, seed: u64, time: Duration) -> Vec<Kill> {
    let (started, mut kills, mut chance) = (Instant::now(), Vec::new(), Rng::with_seed(seed));
    loop {
        let quiet = Duration::from_millis(chance.u64(QUIET));
        if started.elapsed() + quiet + PEACE >= time {
            break;
        }
        tokio::time::sleep(quiet).await;
        kills.push(kill(service, &mut chance, started).await);
    }
    tokio::time::sleep(time.saturating_sub(started.elapsed())).await;
    kills
}

async fn kill(service: &mut Service, chance: &mut Rng, started: Instant) -> Kill {
    let replica = chance.u8(service.replicas());
    let part = [Part::Sidecar, Part::App][usize::from(chance.bool())];
    let at = started.elapsed();
    let before = service.pid(replica, part);
    service.kill_when_back(replica, part).await;
    let what = format!("the {part:?} of replica {replica} is another process");
    let another = async || {
        service
            .pid(replica, part)
            .filter(|pid| Some(*pid) != before)
    };
    eventually(&what, another).await;
    for replica in service.replicas() {
        service.ready(replica).await;
    }
    let recovery = started.elapsed().saturating_sub(at);
    println!(
        "{:>6.1} s: killed the {part:?} of replica {replica}; all ready after {:.1} s",
        at.as_secs_f64(),
        recovery.as_secs_f64()
    );
    Kill {
        replica,
        part,
        recovery,
    }
}

/// How many of whom, and how long the longest recovery took.
pub(super) fn summary(kills: &[Kill]) -> String {
    let Some(longest) = kills.iter().max_by_key(|kill| kill.recovery) else {
        return "none".to_owned();
    };
    let apps = kills.iter().filter(|kill| kill.part == Part::App).count();
    let (sidecars, seconds) = (kills.len() - apps, longest.recovery.as_secs_f64());
    format!(
        "{sidecars} sidecars and {apps} apps; the longest recovery took {seconds:.1} s ({:?} of replica {})",
        longest.part, longest.replica
    )
}
