//! One world: replicas, network, disks, clocks, clients and chance, in one thread and in virtual
//! time. A run is a function of its plan alone.
//!
//! A run has 40 requests, or rarely 240. Faults are injected for up to six seconds. Then a quorum
//! is healed, frames take at most T/2, and clock skew is within its bound. Every request and change
//! must now complete within ten virtual minutes, view changes must stop, and the replicas must
//! become idle. If no replica is Byzantine, one that lost its journal must also vote again.
//!
//! The seed chooses the window (4 to 32), T (0.3 to 2 s), whether primaries put reads first, the
//! features and the kinds of fault. `--with`, `--without`, `--only` and `--attack` override it, as
//! in `--with context,snapshots,voids`. Clients sign in one run of five; tentative execution and
//! unordered reads each occur in one of four. Replicas that are faulty, rolled back, abstaining or
//! down for good never total more than f.
//!
//! | Component | Behavior and faults |
//! |---|---|
//! | Disks | Unsynced data is lost sector by sector. Operations fail, synced bits flip, writes are misdirected, and disks come back empty or rolled back. |
//! | Ledgers | A crash loses any unsynced suffix. Half of them forget keys as early as allowed. The entries that a lagging replica gets often end between two certificates. |
//! | Apps | A bank, in memory or durable, with or without tentative execution. It dies around a call, is slow, diverges, or splits into two groups. |
//! | Clients | They retry at other gateways, reuse keys, sign requests, read without ordering, and verify every response |
//! | Faulty replicas | They run the production core and alter its output (`testing/simulator/src/adversary/catalogue.rs`). They collude, but cannot forge signatures. Two processes can share one key (Twins), and messages can be off by one (`ByzzFuzz`). |
//! | Changes, in one run of five | Members are replaced, join or leave; keys rotate; settings change; the app is switched. Approvals arrive at different times, are withdrawn, or race the end of a pause. A replica can die before each write of rule 39, or be down during all changes. |
//! | Snapshots, in one run of three | Replicas prune and transfer state. Restores fail, processes die between writes, and faulty replicas offer false snapshots. If no snapshot can be verified, an administrator copies one. |
//! | Restart points, in one run of nine | Each machine places them from its batches and its ledger, and again after a crash. Idle primaries propose empty batches, and faulty ones do so at will. The app is not restarted. |
//! | `Directory` apps, in one run of thirty | The files are the list of executed writes, and a replica without them responds *lost*. Replays of some writes differ; one app, f+1 or all are restarted; a power failure can take a write. Members vote for points, fetch snapshots, keep copies and sign adoptions. An administrator demands points, approves snapshots and copies, corrects the app, and sometimes trusts a faulty member. Faulty members request points every 80 ms, up to 30 times, repeat old signatures, and offer false snapshots and copies. The rules for points see time pass 60 to 400 times as fast. |
//! | Bounded ledgers, in one run of ten | Replicas prune entries and their keys; some keep their history. All clocks jump to or past the expiry of keys, clients retry old ones, and reconfigurations change the retention. Wiped, lagging and joining replicas adopt anchors, die before or after that, and get old COMMITs while they wait. Faulty replicas offer fresh, stale and forged anchors, lead a replica through one certificate after another, or stall. `sim run` needs `--bounded` for this. |
//! | Scheduled jobs, in one run of ten | Administrators add, edit and remove schedules. All clocks jump to where ticks begin or cease to be due, and clients imitate ticks. The attack `false-ticks` brings early, late, repeated and forged ticks, and omits or backdates true ones. A tick must be called exactly if it is due and has never run, and due ticks must run after the healing. |
//! | Outcalls, in one run of eleven | Apps call, and sidecars vote at one or two relays, which crash. The attack `false-records` closes requests early, and forges or misplaces records. `sim run` needs `--outcalls` for this. |
//! | Pages that differ, in one run of nine | A stateless, `Memory` or `Directory` app shows a coin to reads or writes, stores one and shows it at once or later, or fails a write on some replicas. Replicas skip reads, one may be slow, and apps crash. The production `Differences` and `Holdings` decide on repairs. Faulty members take each side in turn, mark what they like, send RESULTs at the last moment, and claim to hold and vouch for snapshots, to vote, or to want a turn. Four runs of ten are *calm*: no frame is lost and no process ends. `sim run` needs `--pages` for this. |
//! | Adoption, in one run of eight | The service begins with any earlier behavior version, and its first change of settings adopts the current one. The attack `late-copies` orders an altered copy of each request whose key has expired, once in each configuration. |
//! | Voiding, in one run of ten | Members vote. Faulty ones vote for writes and future calls, flood, and repeat others' votes. |
//!
//! For speed, signatures are entries in a table that only the key's owner can write, and frames are
//! passed as values. One run in 500 uses real keys, and 3% encode every frame. Client signatures
//! are always real, and a reconfiguration proof is signed again with real keys.

mod administer;
mod aging;
mod anchoring;
mod calling;
mod carry;
mod differing;
mod disturb;
mod finish;
mod happening;
mod lie;
mod links;
mod reading;
mod recovering;
mod repairing;
mod scheduling;
mod switching;
mod transferring;
mod transition;
mod voting;
mod watch;
mod witness;

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::rc::Rc;
use std::sync::Arc;

use byzantine_consensus::{Event, ProvedRead, ReplicaId};
use byzantine_evidence::Witness;
use byzantine_proof::Chain;

use crate::adversary::{Attack, Heard};
use crate::authority::Notary;
use crate::check::{Checks, Violation};
use crate::client::Clients;
use crate::executor::{Accident, Answers, Executor, Scope};
use crate::fault::Fault;
use crate::ledger::Ledger;
use crate::log::Log;
use crate::network::Network;
use crate::node::{Backup, Ended, Node, Started, Turn};
use crate::plan::{MILLISECOND, Options, Plan, SECOND};
use crate::random::Random;
use crate::roster::{MOST_JOINING, Roster, http};
use crate::trace::Trace;
use crate::transfer::Transfer;
use administer::Administration;
use aging::Aging;
use calling::Calling;
use differing::Differing;
use happening::{Happening, Queue};
use links::{Link, SILENCE};
use repairing::Repairing;
use scheduling::Scheduling;
use switching::{Attempt, Switches};
use transition::Stage;
use voting::Voting;

pub use administer::{ADOPTED, CHANGES};
pub use aging::{AROUND_HORIZONS, BOUNDED};
pub use calling::{AROUND_OUTCALLS, OUTCALLS};
pub use recovering::COPIED;
pub use scheduling::{AROUND_TICKS, TICKS};
pub use transition::CUTS;

/// The most events of one run: far more than any that ends.
const MOST_EVENTS: u64 = 3_000_000;

/// How long a healed quorum may take until [`REQUESTS`](crate::plan::REQUESTS) are answered, or
/// whatever else must come to an end has.
const HEALED_LIMIT: u64 = 600 * SECOND;

/// Later than everything.
const NEVER: u64 = u64::MAX;

/// What a run came to.
#[derive(Debug, Clone)]
pub struct Report {
    /// The promise that was broken, if one was.
    pub violation: Option<Violation>,
    /// Over every event.
    pub hash: u64,
    /// How many events there were.
    pub events: u64,
    /// How often each fault, message, rejection and notice occurred.
    pub counts: BTreeMap<&'static str, u64>,
    /// Virtual time at the end, in microseconds.
    pub ended: u64,
    /// When everything was answered after the healing, in microseconds since then.
    pub healed_in: u64,
    /// Views passed after the healing.
    pub views: u64,
    /// Requests answered.
    pub answered: usize,
    /// Virtual time from the answer in the middle to the last one, in microseconds: by then clients
    /// know which gateways are silent.
    pub busy: u64,
}

/// Runs one seed. A panic of the core is a violation like any other.
pub fn run(options: &Options, verbose: bool) -> Report {
    let mut world = World::new(Plan::of(options), verbose);
    let played = catch_unwind(AssertUnwindSafe(|| world.play()));
    let violation = match played {
        Ok(outcome) => outcome.err(),
        Err(panic) => {
            let text = panic.downcast_ref::<String>().map(String::as_str);
            let text = text.or_else(|| panic.downcast_ref::<&str>().copied());
            Some(Violation::new(
                "no-panic",
                text.unwrap_or("a panic without a message"),
            ))
        }
    };
    world.report(violation)
}

#[allow(clippy::struct_excessive_bools, reason = "they are independent")]
struct Place {
    node: Node,
    busy_until: u64,
    paused_until: u64,
    accident: Option<Accident>,
    backup: Option<Box<Backup>>,
    /// Whether the app is at work.
    running: bool,
    /// Whether it stays down after the healing.
    remains: bool,
    /// When it may lie the next time without being asked.
    injects_at: u64,
    /// Whether its next process is killed soon after its start.
    doomed: bool,
    /// What its clock is ahead even after the healing, in milliseconds.
    skew: i64,
    /// What its core was last told of each link.
    links: BTreeMap<ReplicaId, Link>,
    /// The successor that its core was told to approve.
    approves: Option<usize>,
    /// Whether it has fetched the proof that ends its configuration.
    has_proof: bool,
    /// Whether it stays down until the healing.
    is_away: bool,
    transfer: Option<Transfer>,
    /// What its process has made of the new version in this pause.
    attempt: Option<Attempt>,
    /// Since when it waits for a snapshot that its correct peers cannot give it.
    helpless_since: Option<u64>,
    /// The calling request in which its app waits.
    calling: Option<calling::Attempt>,
}

struct World {
    plan: Plan,
    now: u64,
    queue: Queue,
    /// The members of configuration 0, then a liar's twin, then the machines that join.
    places: Vec<Place>,
    /// When each place wakes the next time; beside the queue, since that changes all the time.
    wakes: Vec<u64>,
    network: Network,
    clients: Clients,
    checks: Checks,
    trace: Trace,
    notary: Arc<Notary>,
    /// The configurations that have begun anywhere.
    stages: Vec<Stage>,
    admin: Administration,
    answers: Rc<Answers>,
    log: Rc<RefCell<Log>>,
    random: Random,
    disk_random: Random,
    attack: Option<Box<dyn Attack>>,
    lie_random: Random,
    heard: Heard,
    /// One for each configuration in which somebody is faulty.
    witnesses: BTreeMap<usize, Witness>,
    /// A correct replica that one of them has convicted.
    misjudged: Option<Violation>,
    /// Which twin each member talks to.
    sides: Vec<bool>,
    healed_at: Option<u64>,
    view_at_healing: u64,
    /// Liars add nothing any more.
    resting: bool,
    /// How many milliseconds passed at once so far.
    days: i64,
    /// Whether all clocks are a day ahead.
    ahead: bool,
    /// Frames that liars added.
    injected: usize,
    /// The last read that a liar's gateway proved.
    last_read: Option<ProvedRead>,
    /// Machines that are impaired only until their app has recovered, or their trial has ended.
    excused: BTreeSet<usize>,
    switches: Switches,
    voting: Option<Voting>,
    repairing: Option<Box<Repairing>>,
    differing: Option<Box<Differing>>,
    calling: Option<Box<Calling>>,
    aging: Aging,
    scheduling: Scheduling,
}

impl World {
    fn new(plan: Plan, verbose: bool) -> Self {
        let (members, seed) = (plan.options.members, plan.options.seed);
        let (notary, membership) = (Arc::default(), plan.membership());
        let signs = plan.faults.has(Fault::Signatures);
        let http = http(1, plan.behavior, signs, plan.key_retention);
        let chain = Chain::new(membership.clone(), http.clone());
        let roster = Roster::initial(membership.clone(), http);
        let first = Stage::new(chain, roster, &plan, &notary);
        let twin = plan.liars.first().filter(|_| plan.faults.has(Fault::Twin));
        let machines: Vec<_> = (0..members).chain(twin.copied()).collect();
        let mut checks = Checks::default();
        checks.faulty = plan.liars.iter().map(|liar| replica_id(*liar)).collect();
        checks.impaired.clone_from(&checks.faulty);
        checks.odd_apps = plan.pages.as_ref().is_some_and(|it| !it.pages.is_empty());
        checks.groups.push(first.group());
        // Each change may follow one that is withdrawn.
        let most = machines.len() + 2 * plan.changes * MOST_JOINING;
        let mut world = Self {
            now: 0,
            queue: Queue::default(),
            wakes: vec![NEVER; machines.len()],
            network: Network::new(&plan, most),
            clients: Clients::new(&plan),
            random: Random::new(seed, "world"),
            disk_random: Random::new(seed, "disks"),
            lie_random: Random::new(seed, "lies"),
            attack: plan.attack.map(crate::adversary::AttackKind::attack),
            heard: Heard::default(),
            sides: vec![false; members],
            healed_at: None,
            view_at_healing: 0,
            resting: false,
            days: 0,
            ahead: false,
            injected: 0,
            last_read: None,
            excused: BTreeSet::new(),
            switches: Switches::default(),
            voting: Voting::of(&plan),
            repairing: Repairing::of(&plan),
            differing: Differing::of(&plan),
            calling: Calling::of(&plan),
            aging: Aging::new(&plan),
            scheduling: Scheduling::new(&plan),
            witnesses: BTreeMap::new(),
            misjudged: None,
            places: Vec::new(),
            checks,
            trace: Trace::new(verbose),
            notary,
            log: Rc::default(),
            stages: vec![first],
            admin: Administration::new(&plan, machines.len()),
            answers: Rc::new(Answers::new(membership)),
            plan,
        };
        let places = machines
            .into_iter()
            .map(|it| Place::new(world.new_node(it)));
        world.places = places.collect();
        world
    }

    fn new_node(&self, machine: usize) -> Node {
        let ledger = Ledger::new(Rc::clone(&self.log), machine % 2 == 1);
        let mut executor = Executor::new(&self.plan, machine, Rc::clone(&self.answers));
        executor.scope = Scope::of(&self.plan, machine);
        let machine = replica_id(machine);
        let role = self.stages[0].role(machine, &self.notary);
        Node::new(machine, &self.plan, role, ledger, executor)
    }

    fn play(&mut self) -> Result<(), Violation> {
        self.begin()?;
        while self.advance(u64::MAX)? {
            if self.healed_at.is_some() && self.is_finished()? {
                return self.finish();
            }
        }
        Err(Violation::new("liveness", "nothing happens any more"))
    }

    /// The next event, if there is one until then. What arrives at the moment of a wake is there
    /// when the replica wakes.
    fn advance(&mut self, until: u64) -> Result<bool, Violation> {
        let wakes = self.wakes.iter().copied().zip(0..);
        let (wake, slot) = wakes.min().unwrap_or((NEVER, 0));
        let next = self.queue.next_time().unwrap_or(NEVER);
        if wake.min(next) > until || wake.min(next) == NEVER {
            return Ok(false);
        }
        if self.trace.events() > MOST_EVENTS {
            return Err(Violation::new("bounds", "the run never comes to rest"));
        }
        self.now = wake.min(next);
        if wake < next {
            self.trace.event(wake, [1, slot]);
            self.wake(slot)?;
        } else if let Some(happening) = self.queue.pop() {
            self.trace.event(next, happening.fingerprint());
            self.happen(happening)?;
        }
        Ok(true)
    }

    fn begin(&mut self) -> Result<(), Violation> {
        self.trace.line(0, || format!("{:?}", self.plan));
        self.begin_faults();
        self.begin_administration();
        for slot in 0..self.places.len() {
            self.start(slot)?;
        }
        self.links_change(0);
        for client in 0..self.plan.clients {
            let within = if self.plan.is_spread() {
                self.plan.think_time()
            } else {
                100 * MILLISECOND
            };
            let at = self.random.below(within);
            self.at(at, Happening::Invoke(client));
        }
        self.at(self.plan.disturbance / 4, Happening::Disturb);
        self.at(self.plan.chaos, Happening::Heal);
        let has_tasks = self.voting.is_some() || self.repairing.is_some() || self.plan.has_ticks;
        if self.plan.snapshots.is_some() || self.differing.is_some() || has_tasks {
            self.at(0, Happening::Tick);
        }
        Ok(())
    }

    fn at(&mut self, delay: u64, happening: Happening) {
        self.queue.push(self.now + delay, happening);
    }

    fn happen(&mut self, happening: Happening) -> Result<(), Violation> {
        match happening {
            Happening::Deliver(delivery) => self.deliver(delivery),
            Happening::RunApp { slot, instance } | Happening::Kill { slot, instance }
                if !self.runs(slot, instance) => {}
            Happening::RunApp { slot, .. } => self.run_app(slot)?,
            Happening::Kill { slot, .. } => self.crash(slot, false),
            Happening::Restart(slot) => {
                self.start(slot)?;
                self.links_change(0);
            }
            Happening::Links(slot) => self.notice_links(slot),
            Happening::Invoke(client) => self.invoke(client),
            Happening::Submit { call, gateway } => self.submit(call, gateway),
            Happening::Timeout { call } => self.time_out(call),
            Happening::Reply(reply) => self.reply(&reply),
            Happening::ReadReply(reply) => self.read_reply(&reply),
            Happening::Disturb => self.disturb(),
            Happening::Administer => self.administer()?,
            Happening::Heal => self.heal()?,
            Happening::Tick => self.tick()?,
            Happening::Outcall(step) => self.take_step(*step)?,
            Happening::Transfer(parcel) => self.receive(*parcel)?,
        }
        Ok(())
    }

    fn runs(&self, slot: usize, instance: u32) -> bool {
        let node = &self.places[slot].node;
        node.is_up() && node.instance == instance
    }

    /// One turn of a replica.
    fn wake(&mut self, slot: usize) -> Result<(), Violation> {
        self.wakes[slot] = NEVER;
        let mut turn = Turn::default();
        self.places[slot].node.turn(self.now, &mut turn);
        self.watch(slot, &turn)?;
        self.watch_horizon(slot, &turn)?;
        let busy = if turn.synced {
            self.random.between(20, self.plan.sync)
        } else {
            10
        };
        self.places[slot].busy_until = self.now + busy;
        self.carry_out(slot, &mut turn, busy);
        self.misjudged.take().map_or(Ok(()), Err)?;
        if let Some(ended) = turn.ended {
            self.crash(slot, ended == Ended::PowerFailed);
        }
        self.leave_if_ended(slot)?;
        self.start_app(slot);
        self.plan_wake(slot);
        Ok(())
    }

    /// Sees to it that a replica's next turn comes in time.
    fn plan_wake(&mut self, slot: usize) {
        let node = &self.places[slot].node;
        let woken = if node.inbox.is_empty() {
            NEVER
        } else {
            self.now + self.plan.nap
        };
        if let Some(deadline) = node.deadline() {
            self.wake_at(slot, deadline.min(woken));
        }
    }

    fn wake_at(&mut self, slot: usize, at: u64) {
        let place = &self.places[slot];
        let at = at
            .max(place.busy_until)
            .max(place.paused_until)
            .max(self.now);
        self.wakes[slot] = self.wakes[slot].min(at);
    }

    fn input(&mut self, slot: usize, event: Event) {
        if self.places[slot].node.is_up() {
            self.places[slot].node.inbox.push(event);
            self.wake_at(slot, self.now + self.plan.nap);
        }
    }

    fn start(&mut self, slot: usize) -> Result<(), Violation> {
        let healing = self.healed_at.is_some();
        let place = &self.places[slot];
        let stays_down = if healing {
            place.remains
        } else {
            place.is_away
        };
        if place.node.is_up() || stays_down || self.admin.keeps_down(slot) {
            return Ok(());
        }
        self.complete_transition(slot)?;
        let place = &mut self.places[slot];
        let started = place.node.start(self.now);
        (place.busy_until, place.running) = (self.now, false);
        (place.approves, place.has_proof) = (None, false);
        place.links.clear();
        let (id, machine, of) = (
            place.node.id(),
            place.node.machine,
            place.node.configuration(),
        );
        self.trace.line(self.now, || {
            format!("r{id} starts on m{machine} in c{of}: {started:?}")
        });
        match started {
            Started::Running => {}
            Started::Failed => {
                self.at(100 * MILLISECOND, Happening::Restart(slot));
                return Ok(());
            }
            Started::Abstaining(lost) => self.note_abstaining(slot, lost)?,
            Started::Broken(how) => return Err(Violation::new("journal", how)),
        }
        self.begin_transfer(slot);
        self.deliver_late_commits(slot);
        self.wake_at(slot, self.now);
        if std::mem::take(&mut self.places[slot].doomed) {
            self.kill_soon(slot);
        }
        Ok(())
    }

    /// Votes are lost: only a broken disk excuses that.
    fn note_abstaining(&mut self, slot: usize, lost: String) -> Result<(), Violation> {
        self.checks.lost_journal(self.places[slot].node.speaker());
        self.trace.count("abstaining");
        if self
            .checks
            .impaired
            .contains(&self.places[slot].node.machine)
        {
            return Ok(());
        }
        Err(Violation::new("journal", lost))
    }

    fn is_correct(&self, slot: usize) -> bool {
        self.checks.is_correct(self.places[slot].node.machine)
    }

    /// A process ends, if there is one; `power` when its machine does too.
    fn crash(&mut self, slot: usize, power: bool) {
        let place = &mut self.places[slot];
        if !place.node.is_up() {
            return;
        }
        place.node.crash(power);
        (place.helpless_since, place.calling) = (None, None);
        (place.running, place.accident, self.wakes[slot]) = (false, None, NEVER);
        let (id, how) = (
            place.node.id(),
            if power { "loses power" } else { "is killed" },
        );
        self.trace.line(self.now, || format!("r{id} {how}"));
        self.keep_files(slot, power);
        self.end_pages(slot);
        let longest = self
            .random
            .pick(&[10 * MILLISECOND, 2 * SECOND, 2 * SECOND]);
        let down = self.random.between(MILLISECOND, longest);
        self.at(down, Happening::Restart(slot));
        self.links_change(if power { SILENCE } else { 0 });
    }
}

impl Place {
    const fn new(node: Node) -> Self {
        Self {
            node,
            busy_until: 0,
            paused_until: 0,
            accident: None,
            backup: None,
            running: false,
            remains: false,
            injects_at: 0,
            doomed: false,
            skew: 0,
            links: BTreeMap::new(),
            approves: None,
            has_proof: false,
            is_away: false,
            transfer: None,
            attempt: None,
            helpless_since: None,
            calling: None,
        }
    }
}

/// The name of a member.
pub fn replica_id(member: usize) -> ReplicaId {
    ReplicaId(u8::try_from(member).expect("a membership has at most 256 members"))
}
