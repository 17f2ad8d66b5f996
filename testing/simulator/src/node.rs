//! One replica's machine: disk, ledger and app, and the process that runs the production core and
//! journal on them.

mod turn;

use std::collections::BTreeMap;
use std::time::Duration;

use byzantine_consensus::{
    Config, Digest, Event, Members, Outcall, Permit, Record, Recovered, Replica, ReplicaId,
    Request, RequestId, Sequence, Time, UnixMillis,
};

use crate::app::Bank;
use crate::blobs::Blobs;
use crate::check::Speaker;
use crate::client::Call;
use crate::disk::SimulatedDisk;
use crate::executor::{Executor, Versions};
use crate::fault::Fault;
use crate::journal::{Opened, Promise, Witnessed};
use crate::ledger::{Ledger, Proven};
use crate::plan::{MILLISECOND, Plan};
use crate::random::Random;
use crate::restart_points::{RestartPoints, RestartRule};
use crate::snapshots::Store;

pub use turn::{Ended, Fuse, Sent, Turn};

/// When virtual time began, on a correct wall clock.
const START: u64 = 1_700_000_000_000;

/// What a start came to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Started {
    Running,
    /// Its votes are lost, and it knows: it runs, and abstains.
    Abstaining(String),
    /// Its disk failed again.
    Failed,
    /// Its journal lost what it had promised to keep, in silence.
    Broken(String),
}

type Begun = (Witnessed, Vec<Record>, Started);

struct Process {
    replica: Replica,
    journal: Witnessed,
    booted: u64,
    /// Whether the ledger moves without the core.
    is_suspended: bool,
    has_turned: bool,
}

/// What a machine is in one configuration. It follows from the proofs beside its keys.
#[derive(Clone)]
pub struct Role {
    pub config: Config,
    /// The number of the configuration.
    pub configuration: usize,
    /// Signs with its keys.
    pub members: Members,
}

/// One replica and everything that it owns.
pub struct Node {
    /// Its name in all configurations.
    pub machine: ReplicaId,
    pub role: Role,
    /// The configuration that its journal names.
    journal_of: usize,
    /// Which start of the process this is.
    pub instance: u32,
    /// What came since the last turn.
    pub inbox: Vec<Event>,
    pub disk: SimulatedDisk,
    pub ledger: Ledger,
    pub executor: Executor,
    pub points: Option<RestartPoints>,
    /// What its wall clock is ahead, in milliseconds.
    pub skew: i64,
    pub fuse: Option<Fuse>,
    /// The requests that its gateway submitted, with key and client.
    pub submitted: BTreeMap<RequestId, (Digest, usize, Request)>,
    /// The calls that its gateway reads without ordering.
    pub reading: BTreeMap<RequestId, usize>,
    /// The members that say that their apps do not vote.
    pub idle: Vec<ReplicaId>,
    /// What its process may still vote on, and the last outcall that it has given up.
    pub permit: Option<Permit>,
    pub given_up: Option<Outcall>,
    app_timeout: Duration,
    /// Whether the service orders extended requests, and its gateway adds a context.
    extended: bool,
    /// Whether it orders a batch as a replica with readers does.
    puts_reads_first: bool,
    blobs: Blobs,
    random: Random,
    promise: Promise,
    /// Where the journal last began anew, and after how many sequences it does again.
    renewed: Sequence,
    renewal: u64,
    process: Option<Box<Process>>,
}

/// What a whole machine held at one moment.
pub struct Backup {
    disk: SimulatedDisk,
    ledger: Ledger,
    bank: Bank,
    versions: Versions,
    role: Role,
    journal_of: usize,
}

impl Node {
    /// A node whose disk is empty.
    pub fn new(
        machine: ReplicaId,
        plan: &Plan,
        role: Role,
        ledger: Ledger,
        executor: Executor,
    ) -> Self {
        Self {
            machine,
            role,
            journal_of: 0,
            instance: 0,
            inbox: Vec::new(),
            disk: SimulatedDisk::default(),
            ledger,
            executor,
            points: RestartRule::of(plan).map(RestartPoints::new),
            skew: 0,
            fuse: None,
            submitted: BTreeMap::new(),
            reading: BTreeMap::new(),
            idle: Vec::new(),
            permit: None,
            given_up: None,
            app_timeout: Duration::from_micros(plan.app_timeout),
            extended: plan.faults.has(Fault::Context),
            puts_reads_first: plan.options.seed % 4 == 3,
            blobs: Blobs::new(plan.rates.loss > 0),
            random: Random::new(plan.options.seed, &format!("node {machine}")),
            promise: Promise::default(),
            renewed: Sequence(0),
            renewal: plan.renewal,
            process: None,
        }
    }

    pub const fn is_up(&self) -> bool {
        self.process.is_some()
    }

    /// The core, while the process runs.
    pub fn replica(&self) -> Option<&Replica> {
        self.process.as_ref().map(|process| &process.replica)
    }

    /// Its number in its configuration.
    pub const fn id(&self) -> ReplicaId {
        self.role.config.replica
    }

    /// The number of its configuration.
    pub const fn configuration(&self) -> usize {
        self.role.configuration
    }

    pub fn is_guest(&self) -> bool {
        self.role.config.membership.member(self.id()).is_none()
    }

    pub fn speaker(&self) -> Speaker {
        Speaker {
            machine: self.machine,
            configuration: self.configuration(),
            id: self.id(),
            instance: self.instance,
        }
    }

    /// The proof that leads to this role is durable.
    pub fn store_proof(&mut self, next: Role) {
        self.role = next;
    }

    /// The core stops, and the process goes on. Its gateway will submit again what is waiting.
    pub fn stop_core(&mut self) {
        self.process = None;
        self.executor.change_core();
        self.reading.clear();
        let waiting = self.submitted.values().map(|(.., it)| it.clone());
        let waiting: Vec<_> = waiting.collect();
        self.inbox = Vec::from_iter((!waiting.is_empty()).then_some(Event::Submitted(waiting)));
    }

    pub fn is_suspended(&self) -> bool {
        self.process.as_ref().is_some_and(|it| it.is_suspended)
    }

    /// Whether the core has had a turn. As in the sidecar, it is never suspended before that.
    pub fn has_turned(&self) -> bool {
        self.process.as_ref().is_some_and(|it| it.has_turned)
    }

    /// The core rests, and its clients ask elsewhere.
    pub fn suspend(&mut self) {
        if let Some(process) = &mut self.process {
            process.is_suspended = true;
        }
        self.executor.change_core();
        self.abandon();
    }

    /// The core as after a restart, on the ledger as it is now. It keeps all its votes.
    pub fn resume(&mut self, now: u64) {
        let Some(mut process) = self.process.take() else {
            return;
        };
        self.abandon();
        self.ledger.make_durable();
        self.executor.start_after(&self.ledger);
        let (ledger, records) = (self.ledger.state(), process.replica.base());
        let (role, time) = (self.role.clone(), self.time(now, process.booted));
        process.replica = Replica::among(
            role.config,
            role.members,
            Recovered { ledger, records },
            time,
        )
        .judging_after(self.ledger.anchor_expiry())
        .putting_reads_first(self.puts_reads_first);
        (process.is_suspended, process.has_turned) = (false, false);
        self.process = Some(process);
    }

    fn abandon(&mut self) {
        self.inbox.clear();
        self.submitted.clear();
        self.reading.clear();
    }

    /// Starts the process from what its disk holds.
    pub fn start(&mut self, now: u64) -> Started {
        self.disk.set_fuse(None);
        let (journal, records, started) = match self.open() {
            Ok(opened) => opened,
            Err(stopped) => return stopped,
        };
        let ledger = self.ledger.state();
        let recovered = Recovered { ledger, records };
        let (role, time) = (self.role.clone(), self.time(now, now));
        let replica = Replica::among(role.config, role.members, recovered, time)
            .judging_after(self.ledger.anchor_expiry())
            .putting_reads_first(self.puts_reads_first);
        self.instance += 1;
        self.renewed = self.renewed.min(self.ledger.last());
        self.process = Some(Box::new(Process {
            replica,
            journal,
            booted: now,
            is_suspended: false,
            has_turned: false,
        }));
        started
    }

    /// The journal, or a new one that only says that votes are lost; by the sidecar's rules.
    fn open(&mut self) -> Result<Begun, Started> {
        let vanished = self.instance > 0 && self.disk.is_blank();
        let beyond = |it: &Record| matches!(it, Record::Base(base) if *base > self.ledger.last());
        let lost = match Witnessed::open(&self.disk, &mut self.promise) {
            Opened::Whole(..) if vanished => "there is no journal any more".to_owned(),
            Opened::Whole(_, records) if records.iter().any(beyond) => {
                "the journal rests on more than the ledger has".to_owned()
            }
            Opened::Whole(_, records) if self.journal_of < self.configuration() => {
                let last = records
                    .iter()
                    .rfind(|it| matches!(it, Record::Abstaining(_)));
                let abstains = matches!(last, Some(Record::Abstaining(Some(_))));
                return self.begin_journal(abstains, Started::Running);
            }
            Opened::Whole(journal, records) => return Ok((journal, records, Started::Running)),
            Opened::Damaged(damage) => damage,
            Opened::Failed => return Err(Started::Failed),
            Opened::Broken(how) => return Err(Started::Broken(how)),
        };
        self.begin_journal(true, Started::Abstaining(lost))
    }

    fn begin_journal(&mut self, abstains: bool, started: Started) -> Result<Begun, Started> {
        let begun = Witnessed::start_over(&self.disk, &mut self.promise, abstains);
        let (journal, records) = begun.map_err(|_| Started::Failed)?;
        self.journal_of = self.configuration();
        Ok((journal, records, started))
    }

    /// The process ends at once; `power` when the machine does too.
    pub fn crash(&mut self, power: bool) {
        (self.process, self.fuse) = (None, None);
        (self.permit, self.given_up) = (None, None);
        self.abandon();
        self.disk.set_fuse(None);
        if power {
            self.disk.lose_power(&mut self.random);
        }
        self.ledger.crash(&mut self.random);
        self.executor.crash(power);
        self.points.iter_mut().for_each(RestartPoints::crash);
    }

    /// The journal is gone, or the ledger, or both; the keys remain.
    pub fn wipe(&mut self, journal: bool, ledger: bool) {
        if journal {
            self.disk.wipe();
            self.promise.forget();
        }
        if ledger {
            self.ledger.wipe();
            self.executor
                .versions
                .all_mut()
                .for_each(|it| *it = Store::default());
        }
    }

    /// What the machine holds now.
    pub fn backup(&self) -> Backup {
        let disk = SimulatedDisk::default();
        disk.copy_from(&self.disk);
        Backup {
            disk,
            ledger: self.ledger.clone(),
            bank: self.executor.bank.clone(),
            versions: self.executor.versions.clone(),
            role: self.role.clone(),
            journal_of: self.journal_of,
        }
    }

    /// The machine comes back as it was then.
    pub fn roll_back(&mut self, backup: Backup) {
        self.disk.copy_from(&backup.disk);
        self.promise.forget();
        (self.ledger, self.executor.bank) = (backup.ledger, backup.bank);
        self.executor.versions = backup.versions;
        (self.role, self.journal_of) = (backup.role, backup.journal_of);
        self.crash(true);
    }

    /// When a turn is due without any event, in virtual time.
    pub fn deadline(&self) -> Option<u64> {
        let process = self.process.as_ref().filter(|it| !it.is_suspended)?;
        let due = process.replica.wake();
        let fraction = u64::from(due.subsec_nanos().div_ceil(1000));
        Some(process.booted + due.as_secs() * 1_000_000 + fraction)
    }

    /// A client asks the gateway: the ledger answers, or else the core is told, once.
    pub fn submit(&mut self, call: &Call) -> Option<Proven> {
        let proven = self.ledger.prove(&call.key, call.id);
        if proven.is_none() && !self.submitted.contains_key(&call.id) {
            if let Some(blob) = call.request.body.blob() {
                self.blobs.keep(blob);
            }
            let mut request = call.request.clone();
            if self.extended {
                request = request.with_context(vec![self.id().0]);
            }
            let waiting = (call.key, call.client, request.clone());
            self.submitted.insert(call.id, waiting);
            match self.inbox.last_mut() {
                Some(Event::Submitted(requests)) => requests.push(request),
                _ => self.inbox.push(Event::Submitted(vec![request])),
            }
        }
        proven
    }

    /// A client asks the gateway for an unordered read, with the call of this number.
    pub fn read(&mut self, number: usize, call: &Call) {
        let mut request = call.request.clone();
        if self.extended {
            request = request.with_context(vec![self.id().0]);
        }
        if self.reading.insert(request.id(), number).is_none() {
            self.inbox.push(Event::Read(request));
        }
    }

    fn time(&self, now: u64, booted: u64) -> Time {
        Time {
            monotonic: Duration::from_micros(now - booted),
            unix: wall_clock(now, self.skew),
        }
    }
}

/// What a clock says at a virtual time, if it is so many milliseconds ahead.
pub const fn wall_clock(now: u64, skew: i64) -> UnixMillis {
    UnixMillis((START + now / MILLISECOND).saturating_add_signed(skew))
}
