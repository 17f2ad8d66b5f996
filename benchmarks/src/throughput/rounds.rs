//! Measures one case: its systems take turns, so that all see the same changes in the machine's load.

use std::path::Path;
use std::time::Duration;

use crate::measuring::clients::{Clients, Pace};
use crate::measuring::median;
use crate::measuring::tally::Tally;
use crate::throughput::cases::{Case, Kind};
use crate::throughput::systems::Systems;

/// The warm-up, and the pause in which the previous system finishes its writes, as parts of a round.
const WARM_UP: u32 = 4;
const PAUSE: u32 = 10;

/// The figures of one round, or their medians.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Figures {
    pub(crate) rate: f64,
    pub(crate) p50: f64,
    pub(crate) p99: f64,
    /// The sum over all rounds and the warm-up.
    pub(crate) failed: usize,
}

#[derive(Debug)]
pub(crate) struct Measured {
    pub(crate) case: Case,
    pub(crate) systems: Vec<(Kind, Figures)>,
}

impl Measured {
    pub(crate) fn of(&self, kind: Kind) -> Option<Figures> {
        Some(self.systems.iter().find(|(it, _)| *it == kind)?.1)
    }
}

struct Contender {
    kind: Kind,
    clients: Clients,
    failed_in_warm_up: usize,
    rounds: Vec<Figures>,
}

pub(crate) async fn measure(
    case: Case,
    go_programs: &Path,
    rounds: u8,
    duration: Duration,
) -> Result<Measured, String> {
    let (mut systems, mut contenders) = (Systems::new(case, go_programs).await, Vec::new());
    for &kind in case.section.systems() {
        let (addresses, workload) = systems.start(kind).await;
        workload.prepare(addresses[0]).await?;
        let mut clients = Clients::new(&addresses, case.clients, &workload).await;
        let warm_up = clients.run(closed(duration / WARM_UP)).await;
        contenders.push(Contender {
            kind,
            clients,
            failed_in_warm_up: figures("warm-up", kind, &warm_up).failed,
            rounds: Vec::new(),
        });
    }
    let pace = case.rate.map_or(closed(duration), |per_second| Pace::Open {
        per_second,
        requests: u32::try_from((duration * per_second).as_secs()).unwrap_or(u32::MAX),
    });
    for round in 1..=rounds {
        for it in &mut contenders {
            tokio::time::sleep(duration / PAUSE).await;
            let tally = it.clients.run(pace).await;
            it.rounds
                .push(figures(&format!("round {round}"), it.kind, &tally));
        }
        contenders.rotate_left(1);
    }
    let systems = contenders
        .iter()
        .map(|it| (it.kind, it.medians()))
        .collect();
    Ok(Measured { case, systems })
}

const fn closed(duration: Duration) -> Pace {
    let requests = u32::MAX;
    Pace::Closed { duration, requests }
}

/// Also prints them, as progress.
fn figures(round: &str, kind: Kind, tally: &Tally) -> Figures {
    let (rate, p50, p99) = (tally.rate(), tally.percentile(50), tally.percentile(99));
    let (name, failed) = (kind.name(), tally.failed());
    eprintln!("  {round:<8} {name:<9} {rate:>7.0}/s  p50 {p50:>8.2} ms  p99 {p99:>8.2} ms");
    for (error, count) in &tally.errors {
        eprintln!("    {count} failed: {error}");
    }
    Figures {
        rate,
        p50,
        p99,
        failed,
    }
}

impl Contender {
    fn medians(&self) -> Figures {
        let rounds = || self.rounds.iter();
        Figures {
            rate: median(rounds().map(|it| it.rate)),
            p50: median(rounds().map(|it| it.p50)),
            p99: median(rounds().map(|it| it.p99)),
            failed: self.failed_in_warm_up + rounds().map(|it| it.failed).sum::<usize>(),
        }
    }
}
