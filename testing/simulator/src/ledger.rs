//! What the sidecar's ledger promises, in memory: a certified log, of which a crash may take all
//! that came since the journal began anew; and proofs out of it.

mod horizon;

use std::cell::RefCell;
use std::rc::Rc;

use byzantine_consensus::limits::WINDOW;
use byzantine_consensus::{
    Answer, Certificate, Certified, CheckpointCertificate, Digest, Ending, Entries, Found,
    LedgerState, RequestId, Sequence, Settled, UnixMillis,
};

use crate::check::Violation;
use crate::log::Log;
use crate::random::Random;
use horizon::Horizon;

/// How much of the world's log one replica has.
#[derive(Debug, Clone)]
pub struct Ledger {
    log: Rc<RefCell<Log>>,
    /// Ascending; the ledger ends at the last.
    checkpoints: Vec<CheckpointCertificate>,
    /// How many of them survive every crash.
    durable: usize,
    /// Whether its index drops what the agreed time has passed. A core must not depend on that.
    prunes: bool,
    /// The last sequence without bodies, as far as that is durable.
    bare: Sequence,
    /// The first and the last that were appended without bodies since then.
    followed: Option<(Sequence, Sequence)>,
    horizon: Horizon,
}

/// An answer with its proof, as a gateway hands it out.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Proven {
    pub answer: Answer,
    /// Its leaf's place in the tree.
    pub position: u64,
    pub path: Vec<Digest>,
    pub certificate: Certificate,
}

impl Ledger {
    pub fn new(log: Rc<RefCell<Log>>, prunes: bool) -> Self {
        Self {
            log,
            checkpoints: Vec::new(),
            durable: 0,
            prunes,
            bare: Sequence(0),
            followed: None,
            horizon: Horizon::default(),
        }
    }

    pub fn keep(&mut self, certified: Certified) -> Result<(), Violation> {
        let (first, last) = (self.last().next(), certified.checkpoint.sequence());
        let numbers = certified.sequences.iter().map(|it| it.sequence.0);
        let continues = (first..first + WINDOW).contains(&last) && numbers.eq(first.0..=last.0);
        Violation::unless(continues, "ledger", || {
            format!("sequences {first} to {last} are due")
        })?;
        let mut log = self.log.borrow_mut();
        certified
            .sequences
            .into_iter()
            .try_for_each(|settled| log.agree(settled))?;
        let Certificate { size, root, .. } = certified.checkpoint.certificate;
        let covered = log
            .at(last)
            .is_some_and(|it| (it.size, it.root) == (size, root))
            && log.tree(last) == Some(&certified.frontier);
        self.checkpoints.push(certified.checkpoint);
        Violation::unless(covered, "ledger", || {
            format!("certificate {last} is of another tree")
        })
    }

    /// Appends sequences without bodies. No earlier body can be used after that.
    pub fn keep_bare(&mut self, certified: Certified) -> Result<(), Violation> {
        let first = self.followed.map_or(self.last().next(), |(first, _)| first);
        self.keep(certified)?;
        self.followed = Some((first, self.last()));
        Ok(())
    }

    /// Drops the durable bodies up to a sequence, and returns whether there were any.
    pub fn prune(&mut self, upto: Sequence) -> bool {
        let durable = self.checkpoints[..self.durable].last();
        let upto = upto.min(durable.map_or(Sequence(0), CheckpointCertificate::sequence));
        let drops = upto >= self.first_bodies();
        self.bare = self.bare.max(upto);
        drops
    }

    pub fn first_bodies(&self) -> Sequence {
        self.followed.map_or(self.bare, |(_, last)| last).next()
    }

    /// The number of the last call up to a sequence.
    pub fn calls_up_to(&self, sequence: Sequence) -> u64 {
        self.log.borrow().at(sequence).map_or(0, |it| it.ordinal)
    }

    /// The last sequence that has a call, or else its horizon.
    pub fn last_with_call(&self) -> Sequence {
        let calls = self.calls_up_to(self.last());
        let mut all = (self.horizon().0..=self.last().0).map(Sequence);
        all.find(|it| self.calls_up_to(*it) == calls)
            .unwrap_or(Sequence(0))
    }

    pub fn make_durable(&mut self) {
        self.durable = self.checkpoints.len();
        self.horizon.durable = self.horizon.sequence;
        let end = self.last();
        if let Some((_, last)) = self.followed.take().filter(|(first, _)| *first <= end) {
            self.bare = last.min(end);
        }
    }

    /// Loses what was not durable: mostly all of it, else any end.
    pub fn crash(&mut self, random: &mut Random) {
        let lucky = random.place(self.checkpoints.len() - self.durable + 1);
        self.durable += if random.chance(300) { lucky } else { 0 };
        self.checkpoints.truncate(self.durable);
        self.horizon.sequence = self.horizon.durable;
        self.make_durable();
    }

    pub fn wipe(&mut self) {
        (self.checkpoints, self.durable) = (Vec::new(), 0);
        (self.bare, self.followed) = (Sequence(0), None);
        self.horizon = Horizon::default();
    }

    pub fn last(&self) -> Sequence {
        self.checkpoints
            .last()
            .map_or(Sequence(0), CheckpointCertificate::sequence)
    }

    /// The RECONFIGURE that it ends with, if it does.
    pub fn ending(&self) -> Option<Ending> {
        let last = self.since(self.last()).next()?;
        Ending::of(&last.batch, self.checkpoints.last()?)
    }

    /// The agreed time at its end.
    pub fn time(&self) -> UnixMillis {
        self.time_at(self.last())
    }

    /// The agreed time of a sequence, whether or not it still has that entry.
    pub fn time_at(&self, sequence: Sequence) -> UnixMillis {
        self.log.borrow().at(sequence).map_or_default(|it| it.time)
    }

    /// Its sequences from `first` on; none if that is pruned.
    pub fn since(&self, first: Sequence) -> impl Iterator<Item = Rc<Settled>> {
        let kept = (first.0..=self.last().0).take_while(|at| *at > self.horizon().0);
        kept.map_while(|at| self.log.borrow().at(Sequence(at)).cloned())
    }

    /// What the core is told at its start.
    pub fn state(&self) -> LedgerState {
        let (log, sequence) = (self.log.borrow(), self.last());
        if let Some(anchor) = self.anchor().filter(|it| it.sequence() == sequence) {
            return LedgerState::stored(anchor.clone()).expect("it was checked before");
        }
        LedgerState {
            sequence,
            time: self.time(),
            ordinal: log.at(sequence).map_or(0, |it| it.ordinal),
            frontier: log.tree(sequence).cloned().unwrap_or_default(),
            checkpoint: self.checkpoints.last().cloned(),
        }
    }

    pub fn find(&self, key: &Digest, id: &RequestId) -> Found {
        let pruned = if self.prunes {
            self.time()
        } else {
            UnixMillis(0)
        };
        self.log.borrow().find(key, id, |leaf| {
            (self.horizon().next()..=self.last()).contains(&leaf.sequence) && leaf.until >= pruned
        })
    }

    /// Entries for a replica that is behind, where only so many are `fitting`.
    pub fn entries(&self, first: Sequence, fitting: u64) -> Option<Entries> {
        let (later, beyond) = (self.covering(first), first + fitting);
        let within = later.iter().take_while(|it| it.sequence() < beyond).last();
        let checkpoint = within.or(later.first())?.clone();
        let last = checkpoint.sequence().min(beyond.previous());
        let given: Vec<_> = self
            .since(first)
            .take_while(|it| it.sequence <= last)
            .collect();
        let rest = given.last()?.size..checkpoint.certificate.size;
        Some(Entries {
            first,
            entries: given.iter().map(|it| it.entry()).collect(),
            rest: rest.map(|leaf| self.log.borrow().leaf(leaf)).collect(),
            checkpoint,
        })
    }

    fn covering(&self, sequence: Sequence) -> &[CheckpointCertificate] {
        &self.checkpoints[self
            .checkpoints
            .partition_point(|it| it.sequence() < sequence)..]
    }

    /// The answer to a request with its proof, if it is remembered.
    pub fn prove(&self, key: &Digest, id: RequestId) -> Option<Proven> {
        let leaf = self.find(key, &id).answer(id, self.time())?;
        self.prove_at(leaf.sequence, leaf.index)
    }

    pub fn prove_at(&self, sequence: Sequence, index: u32) -> Option<Proven> {
        let log = self.log.borrow();
        let settled = log.at(sequence)?;
        let position = settled.size_before + u64::from(index);
        let certificate = self.covering(sequence).first()?.certificate.clone();
        Some(Proven {
            answer: settled.answers.get(index as usize)?.answer.clone(),
            position,
            path: log.path(position, certificate.size)?,
            certificate,
        })
    }

    /// The log from `first` to its end, whether or not it still has those entries.
    pub fn ever_since(&self, first: Sequence) -> Vec<Rc<Settled>> {
        let (log, sequences) = (self.log.borrow(), (first.0..=self.last().0).map(Sequence));
        sequences.map_while(|at| log.at(at).cloned()).collect()
    }
}
