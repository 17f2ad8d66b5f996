//! One replica's machine: disk, ledger and app, and the process that runs the production core and
//! journal on them.

mod turn;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use byzantine_consensus::{
    Authority, Config, Digest, Event, Members, Record, Recovered, Replica, ReplicaId, RequestId,
    Sequence, Time, UnixMillis,
};

use crate::app::Bank;
use crate::blobs::Blobs;
use crate::client::Call;
use crate::disk::SimulatedDisk;
use crate::executor::Executor;
use crate::fault::Fault;
use crate::journal::{Opened, Promise, Witnessed};
use crate::ledger::{Ledger, Proven};
use crate::plan::{MILLISECOND, Plan};
use crate::random::Random;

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

struct Process {
    replica: Replica,
    journal: Witnessed,
    booted: u64,
}

/// One replica and everything that it owns.
pub struct Node {
    pub id: ReplicaId,
    /// Which start of the process this is.
    pub instance: u32,
    /// What came since the last turn.
    pub inbox: Vec<Event>,
    pub disk: SimulatedDisk,
    pub ledger: Ledger,
    pub executor: Executor,
    /// Signs with its keys.
    pub members: Members,
    /// What its wall clock is ahead, in milliseconds.
    pub skew: i64,
    pub fuse: Option<Fuse>,
    /// The requests that its gateway submitted, with key and client.
    pub submitted: BTreeMap<RequestId, (Digest, usize)>,
    /// Whether the service orders extended requests, and its gateway adds a context.
    extended: bool,
    blobs: Blobs,
    random: Random,
    promise: Promise,
    /// Where the journal last began anew, and after how many sequences it does again.
    renewed: Sequence,
    renewal: u64,
    process: Option<Box<Process>>,
    authority: Arc<dyn Authority>,
    config: Config,
}

/// What a whole machine held at one moment.
pub struct Backup {
    disk: SimulatedDisk,
    ledger: Ledger,
    bank: Bank,
}

impl Node {
    /// A node whose disk is empty.
    pub fn new(
        id: ReplicaId,
        plan: &Plan,
        authority: Arc<dyn Authority>,
        ledger: Ledger,
        executor: Executor,
    ) -> Self {
        let config = plan.config(id);
        Self {
            id,
            instance: 0,
            inbox: Vec::new(),
            disk: SimulatedDisk::default(),
            ledger,
            executor,
            members: Members::new(&config.membership, Arc::clone(&authority)),
            skew: 0,
            fuse: None,
            submitted: BTreeMap::new(),
            extended: plan.faults.has(Fault::Context),
            blobs: Blobs::new(plan.rates.loss > 0),
            random: Random::new(plan.options.seed, &format!("node {id}")),
            promise: Promise::default(),
            renewed: Sequence(0),
            renewal: plan.renewal,
            process: None,
            authority,
            config,
        }
    }

    pub const fn is_up(&self) -> bool {
        self.process.is_some()
    }

    /// The core, while the process runs.
    pub fn replica(&self) -> Option<&Replica> {
        self.process.as_ref().map(|process| &process.replica)
    }

    pub fn authority(&self) -> &dyn Authority {
        self.authority.as_ref()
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
        let (config, authority) = (self.config.clone(), Arc::clone(&self.authority));
        let replica = Replica::new(config, authority, recovered, self.time(now, now));
        self.instance += 1;
        self.renewed = self.renewed.min(self.ledger.last());
        self.process = Some(Box::new(Process {
            replica,
            journal,
            booted: now,
        }));
        started
    }

    /// The journal, or a new one that only says that votes are lost; by the sidecar's rules.
    fn open(&mut self) -> Result<(Witnessed, Vec<Record>, Started), Started> {
        let vanished = self.instance > 0 && self.disk.is_blank();
        let beyond = |it: &Record| matches!(it, Record::Base(base) if *base > self.ledger.last());
        let lost = match Witnessed::open(&self.disk, &mut self.promise) {
            Opened::Whole(..) if vanished => "there is no journal any more".to_owned(),
            Opened::Whole(_, records) if records.iter().any(beyond) => {
                "the journal rests on more than the ledger has".to_owned()
            }
            Opened::Whole(journal, records) => return Ok((journal, records, Started::Running)),
            Opened::Damaged(damage) => damage,
            Opened::Failed => return Err(Started::Failed),
            Opened::Broken(how) => return Err(Started::Broken(how)),
        };
        let begun = Witnessed::start_over(&self.disk, &mut self.promise);
        let (journal, records) = begun.map_err(|_| Started::Failed)?;
        Ok((journal, records, Started::Abstaining(lost)))
    }

    /// The process ends at once; `power` when the machine does too.
    pub fn crash(&mut self, power: bool) {
        (self.process, self.fuse) = (None, None);
        self.inbox.clear();
        self.submitted.clear();
        self.disk.set_fuse(None);
        if power {
            self.disk.lose_power(&mut self.random);
        }
        self.ledger.crash(&mut self.random);
        self.executor.crash(power);
    }

    /// The journal is gone, or the ledger, or both; the keys remain.
    pub fn wipe(&mut self, journal: bool, ledger: bool) {
        if journal {
            self.disk.wipe();
            self.promise.forget();
        }
        if ledger {
            self.ledger.wipe();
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
        }
    }

    /// The machine comes back as it was then.
    pub fn roll_back(&mut self, backup: Backup) {
        self.disk.copy_from(&backup.disk);
        self.promise.forget();
        (self.ledger, self.executor.bank) = (backup.ledger, backup.bank);
        self.crash(true);
    }

    /// When a turn is due without any event, in virtual time.
    pub fn deadline(&self) -> Option<u64> {
        let process = self.process.as_ref()?;
        let due = process.replica.wake();
        let fraction = u64::from(due.subsec_nanos().div_ceil(1000));
        Some(process.booted + due.as_secs() * 1_000_000 + fraction)
    }

    /// A client asks the gateway: the ledger answers, or else the core is told, once.
    pub fn submit(&mut self, call: &Call) -> Option<Proven> {
        let proven = self.ledger.prove(&call.key, call.id);
        if proven.is_none()
            && self
                .submitted
                .insert(call.id, (call.key, call.client))
                .is_none()
        {
            if let Some(blob) = call.request.body.blob() {
                self.blobs.keep(blob);
            }
            let mut request = call.request.clone();
            if self.extended {
                request = request.with_context(vec![self.id.0]);
            }
            match self.inbox.last_mut() {
                Some(Event::Submitted(requests)) => requests.push(request),
                _ => self.inbox.push(Event::Submitted(vec![request])),
            }
        }
        proven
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
