//! What a seed means: the size of the group, which faults are present and how often they strike.
//!
//! A run is a function of its [`Options`] alone; the command that repeats it is made from them.

use std::fmt::Write as _;
use std::sync::Arc;
use std::time::Duration;

use byzantine_behavior::{Feature, LATEST, Version};
use byzantine_consensus::{Config, Membership, ReplicaId};

use crate::adversary::AttackKind;
use crate::executor::Verdicts;
use crate::fault::{Fault, Faults};
use crate::pages::{PagePlan, State};
use crate::random::Random;

/// One millisecond of virtual time, in its unit.
pub const MILLISECOND: u64 = 1000;

pub const SECOND: u64 = 1000 * MILLISECOND;

/// How long a key without an end is remembered, unless ledgers are bounded.
const KEY_RETENTION: Duration = Duration::from_hours(24);

/// The retentions of runs with bounded ledgers, and how many runs with snapshots in a thousand are such.
const RETENTION_MINUTES: [u64; 4] = [1, 30, 60, 180];
const BOUNDED_PER_MILLE: u32 = 300;

pub const REQUESTS: usize = 40;

/// Requests of a long run, and how many in a thousand are long.
pub const LONG_REQUESTS: usize = 240;
const LONG_PER_MILLE: u32 = 8;

/// How many runs in a thousand reconfigure, and how many of those with liars attack that.
const CHANGING_PER_MILLE: u32 = 200;
const ATTACKED_PER_MILLE: u32 = 500;

/// How many runs in a thousand have schedules, and how many of those with liars attack them.
const TICKS_PER_MILLE: u32 = 100;
const FALSE_TICKS_PER_MILLE: u32 = 500;

/// How many of the runs that can have outcalls have them, and how many of those with liars attack them.
const OUTCALLS_PER_MILLE: u32 = 120;
const FALSE_RECORDS_PER_MILLE: u32 = 400;

/// How many runs in a thousand begin with an earlier behavior version and adopt the current one, and
/// how many of those whose first version certifies a 408 after a call have liars that copy late requests.
const ADOPTING_PER_MILLE: u32 = 120;
const LATE_COPIES_PER_MILLE: u32 = 500;

/// The first behavior version in which only q members certify a response.
pub const QUORUM_BEHAVIOR: u32 = Feature::QuorumResponses.since();

/// How many runs in a thousand have pages that differ.
const PAGES_PER_MILLE: u32 = 125;

/// The longest delay of a frame in a calm run with such pages.
const CALM_LATENCY: u64 = 10 * MILLISECOND;

/// How many of the runs that can have a `Directory` app have one, and what such a run lacks.
const DIRECTORY_PER_MILLE: u32 = 600;
const NOT_WITH_DIRECTORY: Faults = Faults::NONE
    .with(Fault::Snapshots)
    .with(Fault::OddApp)
    .with(Fault::Split)
    .with(Fault::IdlePoints);

/// What a run is asked to be.
#[derive(Debug, Clone, PartialEq, Eq)]
#[allow(clippy::struct_excessive_bools, reason = "they are independent")]
pub struct Options {
    pub seed: u64,
    pub members: usize,
    /// How many requests clients send in all.
    pub requests: usize,
    /// Faults that may be present.
    pub allowed: Faults,
    /// Faults that are present whatever the seed says.
    pub forced: Faults,
    /// The attack that liars make, if not the seed's choice.
    pub attack: Option<AttackKind>,
    /// How long chaos lasts, in virtual milliseconds, if not the seed's choice.
    pub chaos: Option<u64>,
    /// Whether clients ask liars' gateways nothing.
    pub shun: bool,
    /// How many changes administrators make. An app switch is one, and two reconfigurations.
    pub changes: usize,
    /// Whether replicas that take snapshots also prune their entries.
    pub bounded: bool,
    /// Whether the service gets schedules, by one more change.
    pub ticks: bool,
    /// Whether the app makes outcalls, after one more change.
    pub outcalls: bool,
    /// The behavior version that the service begins with.
    pub behavior: u32,
    /// Whether it adopts the current one, by one more change.
    pub adopts: bool,
    /// The state type of an app with pages that differ. It excludes changes and schedules.
    pub pages: Option<State>,
}

impl Options {
    /// A run of the swarm; now and then a long one, for what only many batches in a row show.
    pub fn swarm(seed: u64, members: usize) -> Self {
        let long = Random::new(seed, "length").chance(LONG_PER_MILLE);
        let changing = Random::new(seed, "changing").chance(CHANGING_PER_MILLE);
        let mut rules = Random::new(seed, "rules");
        let adopts = rules.chance(ADOPTING_PER_MILLE);
        let state = rules.pick(&[
            State::None,
            State::Memory,
            State::Directory,
            State::Directory,
        ]);
        let has_pages = !adopts && rules.chance(PAGES_PER_MILLE);
        let earlier = Random::new(seed, "behavior").pick(&Version::ALL[..Version::ALL.len() - 1]);
        Self {
            behavior: if adopts { earlier.number } else { LATEST },
            adopts,
            pages: has_pages.then_some(state),
            outcalls: !adopts && !has_pages && rules.chance(OUTCALLS_PER_MILLE),
            seed,
            members,
            requests: if long { LONG_REQUESTS } else { REQUESTS },
            allowed: Faults::ALL,
            forced: Faults::NONE,
            attack: None,
            chaos: None,
            shun: false,
            changes: if changing { Self::changes(seed) } else { 0 },
            bounded: Random::new(seed, "bounded").chance(BOUNDED_PER_MILLE),
            ticks: Random::new(seed, "ticks").chance(TICKS_PER_MILLE),
        }
    }

    /// How many changes a run of the swarm has, if it has any.
    pub fn changes(seed: u64) -> usize {
        Random::new(seed, "changes").pick(&[1, 1, 2, 2, 3])
    }

    /// An attack that needs changes, or the files of other runs, takes precedence over pages.
    fn page_state(&self) -> Option<State> {
        let fits = self.attack.is_none_or(|it| it < AttackKind::FalseFiles);
        self.pages.filter(|_| fits)
    }

    /// The arguments of `sim run` that ask for this run.
    pub fn arguments(&self) -> String {
        let mut text = format!("--seed {} --n {}", self.seed, self.members);
        let mut add = |argument: String| {
            // Writing to a string cannot fail.
            let _ = write!(text, " {argument}");
        };
        if self.requests != REQUESTS {
            add(format!("--requests {}", self.requests));
        }
        if self.allowed != Faults::ALL {
            add(format!("--only {},", self.allowed));
        }
        if self.forced != Faults::NONE {
            add(format!("--with {}", self.forced));
        }
        if let Some(attack) = self.attack {
            add(format!("--attack {}", attack.name()));
        }
        if let Some(chaos) = self.chaos {
            add(format!("--chaos {chaos}"));
        }
        if self.shun {
            add("--shun".to_owned());
        }
        if self.changes > 0 {
            add(format!("--changes {}", self.changes));
        }
        if self.bounded {
            add("--bounded".to_owned());
        }
        if self.ticks {
            add("--ticks".to_owned());
        }
        if self.outcalls {
            add("--outcalls".to_owned());
        }
        if self.behavior != LATEST {
            add(format!("--behavior {}", self.behavior));
        }
        if self.adopts {
            add("--adopt".to_owned());
        }
        if let Some(state) = self.pages {
            add(format!("--pages {}", state.name()));
        }
        text
    }
}

/// How the app keeps its state.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AppKind {
    /// In memory: lost with the process, rebuilt by replay.
    Memory,
    /// Atomically on disk, with its last response.
    Durable,
}

/// How the snapshots of equal states compare.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SnapshotBytes {
    Equal,
    Unequal,
    /// The app has no `snapshotPath`, so it is switched by replay.
    Absent,
}

/// The snapshots of a run with [`Fault::Snapshots`].
#[derive(Debug, Clone, Copy)]
pub struct SnapshotPlan {
    /// Sequences between two. As in production, that is no less than the window.
    pub interval: u64,
    pub bytes: SnapshotBytes,
    /// Whether responses have `Byzantine-State`.
    pub names_state: bool,
}

/// Everything that a seed decides before the first event.
#[derive(Debug, Clone)]
#[allow(clippy::struct_excessive_bools, reason = "they are independent")]
pub struct Plan {
    pub options: Options,
    /// f.
    pub faulty: usize,
    /// k: cosignatures that a client asks for.
    pub reply_quorum: usize,
    pub faults: Faults,
    pub liars: Vec<usize>,
    pub attack: Option<AttackKind>,
    /// How many changes administrators make.
    pub changes: usize,
    pub chaos: u64,
    /// The shortest and the usual longest delay of a frame.
    pub latency: (u64, u64),
    /// How long a sync takes at most.
    pub sync: u64,
    /// How long a process takes to wake: what comes meanwhile is handled in one turn.
    pub nap: u64,
    /// Per mille of frames, for [`Fault::Loss`], `Duplicate`, `Tail` and `Corrupt`.
    pub rates: Rates,
    /// The mean time between two disturbances.
    pub disturbance: u64,
    pub clients: usize,
    /// How long a client waits before it tries again.
    pub client_timeout: u64,
    pub app: AppKind,
    /// How long a batch runs on the app, at most.
    pub app_time: u64,
    /// T before any doubling. A frame usually takes half of it at most, as the protocol asks.
    pub request_timeout: u64,
    /// `app.timeout`, which is the long wait of rule 88.
    pub app_timeout: u64,
    /// How far a proposed time may be ahead of a clock.
    pub clock_bound: u64,
    pub window: u64,
    /// After how many sequences a journal begins anew.
    pub renewal: u64,
    /// Whether requests carry fields and bodies.
    pub payloads: bool,
    pub real_keys: bool,
    /// Whether frames are encoded and read back.
    pub encodes: bool,
    pub snapshots: Option<SnapshotPlan>,
    /// Whether ledgers have horizons.
    pub is_bounded: bool,
    /// Whether the first change sets schedules, and later ones may edit them.
    pub has_ticks: bool,
    /// Whether the first change allows outcalls.
    pub has_outcalls: bool,
    pub key_retention: Duration,
    /// The behavior version of configuration 0.
    pub behavior: u32,
    /// Whether one more change is made, to adopt the latest version.
    pub adopts: bool,
    pub pages: Option<PagePlan>,
}

/// How often frames suffer, per mille.
#[derive(Debug, Clone, Copy, Default)]
pub struct Rates {
    pub loss: u32,
    pub duplicate: u32,
    /// Delayed beyond all measure.
    pub tail: u32,
    pub corrupt: u32,
}

impl Plan {
    pub fn of(options: &Options) -> Self {
        let mut random = Random::new(options.seed, "plan");
        let tolerated = options.members.saturating_sub(1) / 3;
        let faults = beside_pages(options, present(options, &mut random));
        let liars = liars(faults, tolerated, options.members, &mut random);
        let attack = attack(options, faults, &mut random);
        let needs_changes = attack.is_some_and(|it| AttackKind::ON_CHANGES.contains(&it));
        let has_ticks = options.ticks || attack == Some(AttackKind::FalseTicks);
        let has_outcalls = options.outcalls || attack == Some(AttackKind::FalseRecords);
        let (behavior, adopts) = if has_outcalls {
            (LATEST, false)
        } else {
            (options.behavior, options.adopts)
        };
        let added = usize::from(has_ticks) + usize::from(has_outcalls) + usize::from(adopts);
        let low = 2 * tolerated + 1;
        let reply_quorum = random.between(low as u64, (options.members - tolerated) as u64);
        let chaos = random.between(500, 6000) + 2000 * u64::from(has_ticks || has_outcalls);
        let slow = faults.has(Fault::SlowApp);
        let latency = random.pick(&[1, 3, 10, 40, 40, 250]) * MILLISECOND;
        let request_timeout = random.pick(&[300, 500, 1000, 2000]) * MILLISECOND;
        let plan = Self {
            options: options.clone(),
            faulty: tolerated,
            reply_quorum: usize::try_from(reply_quorum).unwrap_or(low),
            faults,
            liars,
            attack,
            changes: options.changes.max(usize::from(needs_changes)) + added,
            chaos: options.chaos.unwrap_or(chaos) * MILLISECOND,
            latency: (random.between(50, 500), latency),
            sync: random.pick(&[50, 500, 5000]),
            nap: random.pick(&[0, 300, 1000, 3000]),
            rates: rates(faults, &mut random),
            disturbance: random.pick(&[100, 300, 1000]) * MILLISECOND,
            clients: random.pick(&[2, 4, 8, 16]),
            client_timeout: random.pick(&[200, 1000, 3000]) * MILLISECOND,
            app: random.pick(&[AppKind::Memory, AppKind::Durable]),
            app_time: if slow { 300 } else { 3 } * MILLISECOND,
            request_timeout: request_timeout.max(2 * latency),
            app_timeout: 2 * request_timeout.max(2 * latency),
            clock_bound: random.pick(&[200, 1000, 5000]) * MILLISECOND,
            window: random.pick(&[4, 4, 5, 8, 16, 32]),
            renewal: random.pick(&[2, 8, 16, 64]),
            payloads: random.chance(100),
            real_keys: random.chance(2),
            encodes: random.chance(30),
            snapshots: None,
            is_bounded: false,
            has_ticks,
            has_outcalls,
            key_retention: KEY_RETENTION,
            behavior,
            adopts,
            pages: None,
        };
        plan.with_state()
    }

    fn with_state(self) -> Self {
        let Options { seed, allowed, .. } = self.options;
        if let Some(state) = self.options.page_state() {
            return self.with_pages(state);
        }
        let is_possible = self.faults.has(Fault::Context)
            && self.faults.and(NOT_WITH_DIRECTORY) == Faults::NONE
            && self.changes == 0
            && self.options.attack.is_none()
            && allowed.has(Fault::Directory);
        if self.faults.has(Fault::Directory)
            || self.attack == Some(AttackKind::FalseFiles)
            || (is_possible && Random::new(seed, "has directory").chance(DIRECTORY_PER_MILLE))
        {
            self.with_directory()
        } else if self.faults.has(Fault::Snapshots) {
            self.with_snapshots()
        } else {
            self
        }
    }

    /// The behavior version that the service ends with, or has throughout if it can have no changes.
    pub const fn lasting_behavior(&self) -> u32 {
        if self.adopts { LATEST } else { self.behavior }
    }

    /// The service has the version from the start, and its members never change.
    fn with_pages(mut self, state: State) -> Self {
        let (options, mut random) = (&self.options, Random::new(self.options.seed, "page attack"));
        if PagePlan::is_calm(self.faults) {
            self.latency.1 = self.latency.1.min(CALM_LATENCY);
        }
        let keeps = |it: &AttackKind| *it < AttackKind::FalseFiles && random.chance(300);
        let kept = options.attack.or(self.attack.filter(keeps));
        let attack = kept.unwrap_or_else(|| random.pick(AttackKind::ON_RESPONSES));
        Self {
            pages: Some(PagePlan::draw(options.seed, state, options.members)),
            attack: self.attack.map(|_| attack),
            behavior: self.lasting_behavior(),
            changes: 0,
            has_ticks: false,
            has_outcalls: false,
            adopts: false,
            ..self
        }
    }

    /// Its members never change, so the attacks that need changes give way to that on its files.
    fn with_directory(self) -> Self {
        let excluded = NOT_WITH_DIRECTORY.iter().chain(Fault::OF_SNAPSHOTS);
        Self {
            faults: excluded.fold(self.faults.with(Fault::Directory), Faults::without),
            attack: self.attack.map(|it| it.min(AttackKind::FalseFiles)),
            behavior: self.lasting_behavior(),
            changes: 0,
            has_ticks: false,
            has_outcalls: false,
            adopts: false,
            ..self
        }
    }

    /// Short intervals, so that the few sequences of a run are pruned.
    fn with_snapshots(self) -> Self {
        use SnapshotBytes::{Absent, Equal, Unequal};
        let mut random = Random::new(self.options.seed, "snapshot plan");
        let (window, kind) = (random.pick(&[4, 4, 5]), random.below(20));
        let (bytes, names_state) = match kind {
            0 => (Unequal, false),
            1 | 2 if self.changes > 0 => (Absent, false),
            3..7 => (Unequal, true),
            7..10 => (Equal, true),
            _ => (Equal, false),
        };
        let snapshots = SnapshotPlan {
            interval: window + random.below(2),
            bytes,
            names_state,
        };
        let mut plan = Self {
            window,
            renewal: self.renewal.min(random.pick(&[2, 4])),
            snapshots: Some(snapshots),
            is_bounded: self.options.bounded,
            ..self
        };
        plan.key_retention = plan.draw_retention(&mut random);
        plan
    }

    /// The retention of a configuration. It varies only where ledgers are bounded.
    pub fn draw_retention(&self, random: &mut Random) -> Duration {
        if self.is_bounded {
            Duration::from_mins(random.pick(&RETENTION_MINUTES))
        } else {
            KEY_RETENTION
        }
    }

    pub fn membership(&self) -> Membership {
        crate::member::membership(self.options.members, self.faulty, self.reply_quorum)
    }

    pub fn config(&self, replica: ReplicaId, membership: &Membership) -> Config {
        Config {
            replica,
            membership: membership.clone(),
            request_timeout: Duration::from_micros(self.request_timeout),
            window: self.window,
            clock_bound: Duration::from_micros(self.clock_bound),
            key_retention: self.key_retention,
            verdicts: Arc::new(Verdicts(membership.clone())),
        }
    }

    /// How many times as long as usual a run is; at least 1. Bounds on time and views grow with it.
    pub fn length(&self) -> u64 {
        let times = self.options.requests.div_ceil(REQUESTS).max(1);
        u64::try_from(times).unwrap_or(1)
    }

    /// The longest time that a client waits between two requests, during chaos. Where there are
    /// changes or snapshots, the requests are spread over all of it.
    pub fn think_time(&self) -> u64 {
        let spread = 2 * self.chaos * self.clients as u64 / self.options.requests.max(1) as u64;
        if self.is_spread() {
            spread.min(self.chaos / 2)
        } else {
            self.chaos / 20
        }
    }

    /// Whether requests are spread over the whole chaos.
    pub const fn is_spread(&self) -> bool {
        self.changes > 0
            || self.snapshots.is_some()
            || self.pages.is_some()
            || self.faults.has(Fault::Directory)
    }

    /// q.
    pub fn quorum(&self) -> usize {
        (self.options.members + self.faulty + 2) / 2
    }
}

/// Each kind is there in about every second run; liars more often, broken disks less.
fn present(options: &Options, random: &mut Random) -> Faults {
    let mut faults = Faults::NONE;
    // From a stream of its own, so that `--without context` repeats the recorded schedules.
    if Random::new(options.seed, "context").chance(500) {
        faults = faults.with(Fault::Context);
    }
    for fault in Faults::ALL.iter().take_while(|it| *it < Fault::Context) {
        let per_mille = match fault {
            Fault::Liar => 600,
            Fault::Blackout | Fault::Twin | Fault::Ahead | Fault::DaysPass => 150,
            Fault::OddApp | Fault::Sieve | Fault::Shutdown | Fault::PowerThenKill => 250,
            Fault::FlippedBit | Fault::Misdirected | Fault::BlankDisk | Fault::Rollback => 200,
            _ => 400,
        };
        if random.chance(per_mille) {
            faults = faults.with(fault);
        }
    }
    // One run in ten is without broken networks or machines: liars alone.
    if random.chance(100) {
        faults = faults.and(Faults::NONE.with(Fault::Liar).with(Fault::Mutation));
    }
    let mut chosen = faults.and(options.allowed);
    let signs = chosen.has(Fault::Context) && Random::new(options.seed, "signatures").chance(400);
    let forged = options.attack == Some(AttackKind::ForgeClient);
    if forged || (signs && options.allowed.has(Fault::Signatures)) {
        chosen = chosen.with(Fault::Signatures);
    }
    let early = chosen.has(Fault::Context) && Random::new(options.seed, "tentative").chance(500);
    let misled = options.attack == Some(AttackKind::PrepareAtOne);
    if misled || (early && options.allowed.has(Fault::Tentative)) {
        chosen = chosen.with(Fault::Tentative);
    }
    let reads = chosen.has(Fault::Context) && Random::new(options.seed, "reads").chance(500);
    if options.attack == Some(AttackKind::StaleReads)
        || (reads && options.allowed.has(Fault::Reads))
    {
        chosen = chosen.with(Fault::Reads);
    }
    if options.attack.is_some() {
        chosen = chosen.with(Fault::Liar);
    }
    if options.attack == Some(AttackKind::VaryContext) {
        chosen = chosen.with(Fault::Context);
    }
    let idles = chosen.has(Fault::Context) && Random::new(options.seed, "idle points").chance(250);
    if options.attack == Some(AttackKind::EmptyBatches)
        || (idles && options.allowed.has(Fault::IdlePoints))
    {
        chosen = chosen.with(Fault::IdlePoints);
    }
    for fault in options.forced.iter() {
        chosen = chosen.with(fault);
    }
    with_recovery(options, chosen)
}

fn beside_pages(options: &Options, drawn: Faults) -> Faults {
    let fewer = |_| PagePlan::faults(options.seed, drawn, options.forced);
    options.page_state().map_or(drawn, fewer)
}

/// Adds the faults of recovery, from a stream of their own.
fn with_recovery(options: &Options, mut chosen: Faults) -> Faults {
    let mut random = Random::new(options.seed, "recovery");
    let features = [
        (Fault::Snapshots, Fault::Context, 700),
        (Fault::Voids, Fault::Context, 200),
    ];
    let faults = Fault::OF_SNAPSHOTS.map(|it| (it, Fault::Snapshots, 500));
    let votes = [(Fault::FalseVotes, Fault::Voids, 800)];
    for (fault, needed, per_mille) in features.into_iter().chain(faults).chain(votes) {
        if random.chance(per_mille) && chosen.has(needed) && options.allowed.has(fault) {
            chosen = chosen.with(fault);
        }
    }
    let can_split = chosen.has(Fault::Context) && chosen.has(Fault::OddApp);
    if random.chance(500) && can_split && options.allowed.has(Fault::Split) {
        chosen = chosen.with(Fault::Split);
    }
    chosen
}

fn attack(options: &Options, faults: Faults, random: &mut Random) -> Option<AttackKind> {
    let mut drawn = AttackKind::draw(random);
    let mut on_times = Random::new(options.seed, "attack on times");
    if on_times.chance(40) {
        drawn = on_times.pick(AttackKind::WITH_TIMES);
    }
    if faults.has(Fault::Context) && Random::new(options.seed, "late attack").chance(60) {
        drawn = AttackKind::LateCopies;
    }
    if faults.has(Fault::Context) && Random::new(options.seed, "context attack").chance(100) {
        drawn = AttackKind::VaryContext;
    }
    if faults.has(Fault::Signatures) && Random::new(options.seed, "forgery").chance(300) {
        drawn = AttackKind::ForgeClient;
    }
    if faults.has(Fault::Tentative) && Random::new(options.seed, "misleading").chance(250) {
        drawn = AttackKind::PrepareAtOne;
    }
    if faults.has(Fault::Reads) && Random::new(options.seed, "read attack").chance(300) {
        drawn = AttackKind::StaleReads;
    }
    if faults.has(Fault::IdlePoints) && Random::new(options.seed, "idle attack").chance(250) {
        drawn = AttackKind::EmptyBatches;
    }
    let mut on_responses = Random::new(options.seed, "attack on responses");
    if options.behavior >= QUORUM_BEHAVIOR && on_responses.chance(80) {
        drawn = on_responses.pick(AttackKind::ON_RESPONSES);
    }
    let mut on_changes = Random::new(options.seed, "attack on changes");
    if options.changes > 0 && on_changes.chance(ATTACKED_PER_MILLE) {
        drawn = on_changes.pick(AttackKind::ON_CHANGES);
    }
    let mut on_adoption = Random::new(options.seed, "attack on the adoption");
    if !Feature::TrueRefusals.is_in(options.behavior) && on_adoption.chance(LATE_COPIES_PER_MILLE) {
        drawn = AttackKind::LateCopies;
    }
    if options.ticks && Random::new(options.seed, "tick attack").chance(FALSE_TICKS_PER_MILLE) {
        drawn = AttackKind::FalseTicks;
    }
    let mut on_outcalls = Random::new(options.seed, "outcall attack");
    if options.outcalls && on_outcalls.chance(FALSE_RECORDS_PER_MILLE) {
        drawn = AttackKind::FalseRecords;
    }
    match options.attack {
        Some(chosen) => Some(chosen),
        None if faults.has(Fault::Liar) => Some(drawn),
        None if faults.has(Fault::Mutation) => Some(AttackKind::NearValid),
        None => None,
    }
}

fn liars(faults: Faults, tolerated: usize, members: usize, random: &mut Random) -> Vec<usize> {
    let lies = [Fault::Liar, Fault::Twin, Fault::Mutation];
    let count = usize::try_from(random.between(1, tolerated.max(1) as u64)).unwrap_or(1);
    let mut liars = random.distinct(count.min(tolerated), members);
    liars.sort_unstable();
    if lies.iter().any(|lie| faults.has(*lie)) {
        liars
    } else {
        Vec::new()
    }
}

fn rates(faults: Faults, random: &mut Random) -> Rates {
    let mut rate = |fault, choices: &[u32]| {
        let drawn = random.pick(choices);
        if faults.has(fault) { drawn } else { 0 }
    };
    Rates {
        loss: rate(Fault::Loss, &[5, 30, 100, 300]),
        duplicate: rate(Fault::Duplicate, &[10, 100, 500]),
        tail: rate(Fault::Tail, &[5, 50]),
        corrupt: rate(Fault::Corrupt, &[5, 50]),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_absent_fault_is_left_out_and_nothing_else_changes() {
        for seed in 0..50 {
            let whole = Plan::of(&Options::swarm(seed, 7));
            let mut options = Options::swarm(seed, 7);
            options.allowed = Faults::ALL.without(Fault::Loss);
            let part = Plan::of(&options);
            assert_eq!(part.faults, whole.faults.without(Fault::Loss));
            assert_eq!(part.rates.loss, 0);
            assert_eq!(part.liars, whole.liars);
            assert_eq!(part.request_timeout, whole.request_timeout);
            assert!(whole.liars.len() <= whole.faulty);
        }
    }
}
