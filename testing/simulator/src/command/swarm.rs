//! `sim swarm`: fresh seeds until a time or a number is reached.

use std::collections::BTreeMap;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use byzantine_behavior::LATEST;
use clap::Args;
use serde_json::json;

use super::workers::{Until, run_all};
use super::{Output, Verdict, reproduction};
use crate::adversary::AttackKind;
use crate::check::{AROUND_CALL_TIMES, AROUND_EXPIRY};
use crate::directory::{AROUND_DIRECTORIES, AROUND_PAUSES, AROUND_RECOVERIES};
use crate::fault::Faults;
use crate::pages::{AROUND_PAGES, PAGES, State};
use crate::plan::{Options, QUORUM_BEHAVIOR};
use crate::say::say;
use crate::selection::allowed;
use crate::tally::{AROUND_SNAPSHOTS, Tally};
use crate::world::{
    ADOPTED, AROUND_HORIZONS, AROUND_OUTCALLS, AROUND_TICKS, BOUNDED, CHANGES, COPIED, CUTS,
    OUTCALLS, TICKS,
};

/// Arguments of `sim swarm`.
#[derive(Debug, Args)]
#[allow(clippy::struct_excessive_bools, reason = "they are flags")]
pub(super) struct Swarm {
    /// Sizes of the group, with commas between them; runs take turns
    #[arg(long, value_delimiter = ',', default_value = "4")]
    n: Vec<usize>,
    /// Stop after this many minutes
    #[arg(long)]
    minutes: Option<f64>,
    /// Stop after this many runs
    #[arg(long)]
    schedules: Option<u64>,
    /// The first seed; taken from the clock if there is none
    #[arg(long)]
    from: Option<u64>,
    /// Requests in each run, if not the seed's choice
    #[arg(long)]
    requests: Option<usize>,
    /// Faults that may be present, with commas between them
    #[arg(long, value_parser = Faults::parse)]
    only: Option<Faults>,
    /// Faults that are left out
    #[arg(long, value_parser = Faults::parse)]
    without: Option<Faults>,
    /// Faults that are present in each run, whatever its seed says
    #[arg(long, value_parser = Faults::parse)]
    with: Option<Faults>,
    /// Attacks, with commas between them, if not the seed's choice; runs take turns
    #[arg(long, value_delimiter = ',', value_parser = crate::selection::attack)]
    attack: Vec<AttackKind>,
    /// How long chaos lasts, in virtual milliseconds, if not the seed's choice
    #[arg(long)]
    chaos: Option<u64>,
    /// Clients ask liars' gateways nothing
    #[arg(long)]
    shun: bool,
    /// Reconfigure in every run, and not only in some
    #[arg(long)]
    reconfigure: bool,
    /// Prune entries in every run with snapshots, and not only in some
    #[arg(long)]
    bounded: bool,
    /// Give the service schedules in every run, and not only in some
    #[arg(long)]
    ticks: bool,
    /// Let the app make outcalls in every run, and not only in some
    #[arg(long)]
    outcalls: bool,
    /// The behavior version that services keep, if not the current one
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..=i64::from(LATEST)))]
    behavior: Option<u32>,
    /// Services adopt the current version instead of keeping that one
    #[arg(long, requires = "behavior", conflicts_with_all = ["pages", "outcalls"])]
    adopt: bool,
    /// State types of apps with pages that differ, with commas between them; runs take turns
    #[arg(long, value_delimiter = ',')]
    pages: Vec<State>,
    /// Threads
    #[arg(long, default_value_t = 1)]
    jobs: usize,
    /// Go on after failures, and list them all
    #[arg(long)]
    keep_going: bool,
}

impl Swarm {
    pub(super) fn execute(&self, output: Output) -> Verdict {
        let first = self.from.unwrap_or_else(fresh_seed);
        let started = Instant::now();
        let minutes = self.minutes.or(self.schedules.is_none().then_some(1.0));
        let until = Until {
            runs: self.schedules.unwrap_or(u64::MAX),
            moment: minutes.map(|minutes| started + Duration::from_secs_f64(minutes * 60.0)),
            failure: !self.keep_going,
        };
        let progress = output == Output::Text;
        let mut tally = run_all(self.jobs, until, progress, |number| {
            self.options(first, number)
        });
        tally.narrowed = self.only.or(self.without).or(self.with).is_some()
            || !self.attack.is_empty()
            || self.chaos.is_some()
            || self.behavior.is_some()
            || !self.pages.is_empty()
            || self.outcalls
            || self.n.iter().all(|members| *members < 4);
        let seconds = started.elapsed().as_secs_f64();
        let cores = u32::try_from(self.jobs.max(1)).unwrap_or(1);
        let busy = processor_seconds().unwrap_or(seconds * f64::from(cores));
        match output {
            Output::Text => print_text(&tally, first, seconds, busy),
            Output::Json => print_json(&tally, first, seconds, busy),
        }
        Verdict::of(tally.failures.is_empty() && tally.vacuous().is_empty())
    }

    fn options(&self, first: u64, number: u64) -> Options {
        let members = in_turn(&self.n, number).unwrap_or(4);
        let drawn = Options::swarm(first.wrapping_add(number), members);
        let pages = in_turn(&self.pages, number / self.n.len() as u64);
        let needs_latest = pages.is_some() || self.outcalls;
        let kept = self.behavior.or(needs_latest.then_some(LATEST));
        let behavior = kept.unwrap_or(drawn.behavior);
        let needs_bank =
            self.reconfigure || self.bounded || self.ticks || self.outcalls || self.with.is_some();
        let may_differ = behavior >= QUORUM_BEHAVIOR && !needs_bank && !self.adopt;
        Options {
            behavior,
            adopts: self.adopt || (drawn.adopts && kept.is_none()),
            pages: pages.or(drawn.pages.filter(|_| may_differ)),
            requests: self.requests.unwrap_or(drawn.requests),
            allowed: allowed(self.only, self.without),
            forced: self.with.unwrap_or_default(),
            attack: in_turn(&self.attack, number / self.n.len() as u64),
            chaos: self.chaos,
            shun: self.shun,
            changes: if self.reconfigure {
                Options::changes(drawn.seed)
            } else {
                drawn.changes
            },
            bounded: self.bounded || drawn.bounded,
            ticks: self.ticks || drawn.ticks,
            outcalls: self.outcalls
                || (drawn.outcalls && behavior >= QUORUM_BEHAVIOR && !self.adopt),
            ..drawn
        }
    }
}

fn in_turn<T: Copy>(choices: &[T], number: u64) -> Option<T> {
    let place = number.checked_rem(choices.len() as u64)?;
    choices.get(usize::try_from(place).ok()?).copied()
}

pub(super) fn fresh_seed() -> u64 {
    let now = SystemTime::now()
        .duration_since(UNIX_EPOCH)
        .unwrap_or_default();
    now.as_secs() * 1_000_000
}

/// The processor time of this process so far: on a shared machine the clock on the wall says
/// more about the others. `None` where there is no `/proc`. (proc(5), `/proc/pid/stat`)
fn processor_seconds() -> Option<f64> {
    const TICKS_A_SECOND: f64 = 100.0;
    let stat = std::fs::read_to_string("/proc/self/stat").ok()?;
    // The name in brackets may hold spaces; times are the 14th and 15th field.
    let (_, fields) = stat.rsplit_once(") ")?;
    let mut times = fields.split(' ').skip(11);
    let mut ticks = || times.next()?.parse::<u32>().ok();
    let ticks = ticks()?.checked_add(ticks()?)?;
    Some(f64::from(ticks) / TICKS_A_SECOND).filter(|seconds| *seconds > 0.0)
}

/// Schedules a minute of one core's time.
fn rate(tally: &Tally, busy: f64) -> f64 {
    let runs = u32::try_from(tally.runs).unwrap_or(u32::MAX);
    f64::from(runs) * 60.0 / busy
}

fn print_text(tally: &Tally, first: u64, seconds: f64, busy: f64) {
    let (runs, rate) = (tally.runs, rate(tally, busy));
    say!(
        "{runs} runs from seed {first} in {seconds:.0} s: {rate:.0} a minute a core; \
         {} events; at most {} views and {} virtual ms after the healing",
        tally.events,
        tally.most_views,
        tally.slowest_ms
    );
    let told = ["reconfigured"].into_iter().chain(CHANGES).chain(CUTS);
    let told = told
        .chain(["snapshots"])
        .chain(AROUND_SNAPSHOTS)
        .chain([COPIED, "voids", "call voided", BOUNDED])
        .chain(AROUND_HORIZONS)
        .chain(AROUND_CALL_TIMES)
        .chain([TICKS])
        .chain(AROUND_TICKS)
        .chain([OUTCALLS])
        .chain(AROUND_OUTCALLS)
        .chain(["directory"])
        .chain(AROUND_DIRECTORIES)
        .chain(AROUND_PAUSES)
        .chain(AROUND_RECOVERIES)
        .chain([PAGES])
        .chain(AROUND_PAGES)
        .chain([ADOPTED])
        .chain(AROUND_EXPIRY);
    let told = told.filter_map(|name| Some(format!("{name} {}", tally.runs_with.get(name)?)));
    say!("runs with: {}", told.collect::<Vec<_>>().join(", "));
    tell_failures(tally);
}

/// What broke, how to repeat it, and what was never tried.
pub(super) fn tell_failures(tally: &Tally) {
    let mut kinds: BTreeMap<&str, usize> = BTreeMap::new();
    for failure in &tally.failures {
        *kinds.entry(&failure.invariant).or_default() += 1;
    }
    for failure in tally.failures.iter().take(20) {
        say!(
            "broken: {}: {}",
            failure.invariant,
            shortened(&failure.detail)
        );
        say!("        {}", reproduction(&failure.arguments));
    }
    if !kinds.is_empty() {
        say!("{} runs are broken: {kinds:?}", tally.failures.len());
    }
    for (name, runs) in tally.vacuous() {
        say!("never tried enough: {name} occurred in {runs} runs");
    }
}

fn shortened(text: &str) -> String {
    text.chars().take(200).collect()
}

fn print_json(tally: &Tally, first: u64, seconds: f64, busy: f64) {
    let text = json!({
        "firstSeed": first,
        "seconds": seconds,
        "perMinuteAndCore": rate(tally, busy),
        "tally": tally,
        "vacuous": tally.vacuous(),
    });
    say!("{text}");
}
