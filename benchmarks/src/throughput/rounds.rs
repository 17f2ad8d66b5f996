//! Measures one case: its systems take turns, so that all see the same changes in the machine's load.

use std::path::Path;
use std::time::Duration;

use byzantine_harness::large_bodies::sidecar_peaks;

use crate::measuring::clients::{Clients, Pace};
use crate::measuring::tally::{Figures, Tally};
use crate::throughput::cases::{Case, Kind, Section};
use crate::throughput::replay;
use crate::throughput::systems::Systems;

/// The warm-up, and the pause in which the previous system finishes its writes, as parts of a round.
const WARM_UP: u32 = 4;
const PAUSE: u32 = 10;

#[derive(Debug)]
pub(crate) struct Measured {
    pub(crate) case: Case,
    pub(crate) systems: Vec<(Kind, Figures)>,
    /// The most resident memory of a sidecar, in bytes.
    pub(crate) peak_memory: u64,
}

impl Measured {
    pub(crate) fn of(&self, kind: Kind) -> Option<Figures> {
        Some(self.systems.iter().find(|(it, _)| *it == kind)?.1)
    }
}

struct Contender {
    kind: Kind,
    load: Load,
    failed_in_warm_up: usize,
    rounds: Vec<Figures>,
}

/// What a system does in its turn.
enum Load {
    Clients(Clients),
    Replay,
}

pub(crate) async fn measure(
    case: Case,
    (go_programs, baseline): (&Path, Option<&Path>),
    rounds: u8,
    duration: Duration,
) -> Result<Measured, String> {
    let mut systems = Systems::new(case, go_programs, baseline).await;
    let mut contenders = Vec::new();
    for kind in systems.kinds() {
        contenders.push(Contender::warm_up(case, kind, &mut systems, duration).await?);
    }
    let pace = case
        .rate
        .map_or(Pace::lasting(duration), |per_second| Pace::Open {
            per_second,
            requests: u32::try_from((duration * per_second).as_secs()).unwrap_or(u32::MAX),
        });
    for round in 1..=rounds {
        let name = format!("round {round}");
        for it in &mut contenders {
            tokio::time::sleep(duration / PAUSE).await;
            it.rounds.push(match &mut it.load {
                Load::Clients(clients) => figures(&name, it.kind, &clients.run(pace).await),
                Load::Replay => {
                    let replica = round % case.replicas;
                    replayed(
                        &name,
                        it.kind,
                        replay::rate(systems.service(it.kind), replica).await?,
                    )
                }
            });
        }
        contenders.rotate_left(1);
    }
    let peaks = sidecar_peaks(systems.service(Kind::Byzantine));
    Ok(Measured {
        case,
        systems: contenders
            .iter()
            .map(|it| (it.kind, it.medians()))
            .collect(),
        peak_memory: peaks.into_iter().max().unwrap_or(0),
    })
}

/// Also prints them, as progress.
fn figures(round: &str, kind: Kind, tally: &Tally) -> Figures {
    tally.print(&format!("{round:<8} {:<12}", kind.name()));
    tally.into()
}

/// A replay has no latencies.
fn replayed(round: &str, kind: Kind, rate: f64) -> Figures {
    eprintln!("  {round:<8} {:<12} {rate:>7.0}/s", kind.name());
    Figures {
        rate,
        p50: f64::NAN,
        p99: f64::NAN,
        failed: 0,
    }
}

impl Contender {
    /// For a replay, the warm-up writes a history of the same length on each system.
    async fn warm_up(
        case: Case,
        kind: Kind,
        systems: &mut Systems<'_>,
        round: Duration,
    ) -> Result<Self, String> {
        let (addresses, workload) = systems.start(kind).await;
        workload.prepare(addresses[0]).await?;
        let mut clients = Clients::new(&addresses, case.clients, &workload).await;
        let mut pace = Pace::lasting(round / WARM_UP);
        if case.section == Section::Replay {
            let calls = (round * replay::CALLS_PER_SECOND).as_secs();
            let (duration, requests) = (Duration::MAX, calls.try_into().unwrap_or(u32::MAX));
            pace = Pace::Closed { duration, requests };
        }
        let failed_in_warm_up = figures("warm-up", kind, &clients.run(pace).await).failed;
        let load = match case.section {
            Section::Replay => Load::Replay,
            _ => Load::Clients(clients),
        };
        Ok(Self {
            kind,
            load,
            failed_in_warm_up,
            rounds: Vec::new(),
        })
    }

    fn medians(&self) -> Figures {
        let mut medians = Figures::medians(&self.rounds);
        medians.failed += self.failed_in_warm_up;
        medians
    }
}
