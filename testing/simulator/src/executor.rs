//! What the sidecar's executor promises, in virtual time: batches run on the app in order, a dead
//! app is brought back to where it was, and an answer that cannot be known is `Lost`.

mod reads;
mod rebuild;
mod replay;
mod tentative;

use std::cell::RefCell;
use std::collections::{BTreeMap, VecDeque};
use std::rc::Rc;

use bytes::Bytes;
use byzantine_consensus::{
    Answer, Digest, Disagreement, Execution, ExecutionItem, Judgement, Membership, Outcome, Place,
    ReadCall, Request, RequestId, Sequence, UnixMicros, UnixMillis, VerdictWriter,
};
use byzantine_proof::{FieldBlock, LeafKind, RequestFields, ResponseLeaf};
use byzantine_recovery::RestoreFailure;

use crate::app::Bank;
use crate::check::Violation;
use crate::fault::Fault;
use crate::ledger::Ledger;
use crate::plan::{AppKind, Plan, SnapshotPlan};
use crate::random::QuickMap;
use crate::split::Side;
use rebuild::Rebuild;
use replay::Replays;
use tentative::Tentative;

pub use rebuild::Versions;
pub use tentative::{DISCARDED, Scope, USED};

/// The content of a 408.
pub const LATE: &str = "late";

/// What was asked, where, when and until when, and what was said.
type Asked = (RequestId, Sequence, u32, [UnixMillis; 2], String);

/// Answers in canonical form, each written once: all replicas write the same bytes.
#[derive(Debug)]
pub struct Answers {
    membership: Membership,
    written: RefCell<QuickMap<Asked, Answer>>,
}

impl Answers {
    pub fn new(membership: Membership) -> Self {
        Self {
            membership,
            written: RefCell::default(),
        }
    }

    pub fn write(&self, item: &ExecutionItem, kind: LeafKind, content: String) -> Answer {
        let place = item.place;
        let asked = (
            item.request_id,
            place.sequence,
            place.index,
            [place.time, place.until],
            content,
        );
        let seal =
            |(.., content): &Asked| sealed(&self.membership, place, &item.request, kind, content);
        let mut written = self.written.borrow_mut();
        written.entry(asked).or_insert_with_key(seal).clone()
    }
}

/// An app that is not deterministic, on one replica.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Oddness {
    /// It answers as none of the others does.
    Alone(u64),
    /// It answers in one of three ways, so that some others may answer alike.
    OfThree(u64),
    /// It answers as half of the others do.
    Split(Side),
}

impl Oddness {
    /// What is added to the answer of a call.
    fn mark(self, ordinal: u64) -> Option<u64> {
        match self {
            Self::Alone(own) => Some(own + ordinal),
            Self::Split(side) => Some(side.mark(ordinal)),
            Self::OfThree(own) => {
                let mixed = (ordinal * 31 + own + 1).wrapping_mul(0x9e37_79b9_7f4a_7c15);
                Some((mixed >> 40) % 3).filter(|way| *way > 0)
            }
        }
    }
}

/// When an app dies in a batch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Accident {
    /// At which item.
    pub item: usize,
    /// [`Fault::AppBefore`], [`Fault::AppAfter`] or [`Fault::AppRecorded`].
    pub point: Fault,
}

/// The app of one replica, and what is to be run on it.
#[derive(Debug)]
pub struct Executor {
    kind: AppKind,
    answers: Rc<Answers>,
    /// The app's state.
    pub bank: Bank,
    queue: VecDeque<Rc<Execution>>,
    /// Unordered reads that wait for the app.
    pub reads: Vec<ReadCall>,
    /// All that this process was given.
    history: Vec<Rc<Execution>>,
    /// Outcomes of the last batch by call, as the sidecar notes them beside it, without a sync.
    noted: (Sequence, BTreeMap<u64, Outcome>),
    /// How answers differ from those of other replicas, where they do.
    pub oddness: Option<Oddness>,
    pub scope: Scope,
    tentative: Tentative,
    snapshots: Option<SnapshotPlan>,
    pub versions: Versions,
    pub rebuild: Rebuild,
    replays: Replays,
    /// How the next restores fail.
    pub failures: Vec<RestoreFailure>,
    /// Makes each of its snapshots unlike any other, where the app does that.
    salt: u64,
    /// What the world has yet to count, and to check.
    pub events: Vec<&'static str>,
    pub responses: Vec<Response>,
}

/// The state from which the app has responded to a call.
#[derive(Debug)]
pub struct Response {
    pub sequence: Sequence,
    pub bank: Bank,
}

/// What running one batch came to.
#[derive(Debug)]
pub struct Ran {
    /// Which batch.
    pub execution: Rc<Execution>,
    /// What the core is told; `None` when its log has it.
    pub outcomes: Option<Vec<Outcome>>,
    /// Each call that reached the app.
    pub calls: Vec<Called>,
    /// [`USED`] or [`DISCARDED`], if outcomes of a tentative execution were held.
    pub held: Option<&'static str>,
}

/// A call that reached the app.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Called {
    pub ordinal: u64,
    pub id: RequestId,
    pub time: UnixMicros,
}

impl Executor {
    /// An app at genesis.
    pub fn new(plan: &Plan, place: usize, answers: Rc<Answers>) -> Self {
        Self {
            kind: plan.app,
            answers,
            bank: Bank::default(),
            queue: VecDeque::new(),
            reads: Vec::new(),
            history: Vec::new(),
            noted: Default::default(),
            oddness: None,
            scope: Scope::default(),
            tentative: Tentative::default(),
            snapshots: plan.snapshots,
            versions: Versions::default(),
            rebuild: Rebuild::default(),
            replays: Replays::new(plan.app),
            failures: Vec::new(),
            salt: (place as u64) << 32,
            events: Vec::new(),
            responses: Vec::new(),
        }
    }

    /// Takes a batch over. A process is given each once, and in order.
    pub fn take(&mut self, execution: Execution) -> Result<(), Violation> {
        let (last, next) = (
            self.history.last().map(|it| it.sequence),
            execution.sequence,
        );
        let execution = Rc::new(execution);
        self.history.push(Rc::clone(&execution));
        self.queue.push_back(execution);
        Violation::unless(last < Some(next), "exactly-once", || {
            format!("an app is given sequence {next} after {last:?}")
        })
    }

    pub fn next_batch(&self) -> Option<Rc<Execution>> {
        self.queue.front().cloned()
    }

    /// What this process was given for a sequence.
    pub fn batch_at(&self, sequence: Sequence) -> Option<Rc<Execution>> {
        let mut newest_first = self.history.iter().rev();
        newest_first.find(|it| it.sequence == sequence).cloned()
    }

    /// Whether a batch waits to be run.
    pub fn has_work(&self) -> bool {
        !self.rebuild.is_waiting && (!self.queue.is_empty() || self.tentative.offer.is_some())
    }

    /// The core is replaced. The app keeps running, and the new core gives it again whatever the
    /// ledger lacks.
    pub fn change_core(&mut self) {
        self.queue.clear();
        self.reads.clear();
        self.history.clear();
        self.tentative.offer = None;
    }

    /// The process is gone, and an app in memory with it; if the `power` failed, the notes too.
    pub fn crash(&mut self, power: bool) {
        self.change_core();
        self.tentative.held = None;
        if power {
            self.noted = Default::default();
        }
        self.rebuild = Rebuild::default();
        self.replays = Replays::new(self.kind);
        self.versions
            .all_mut()
            .for_each(crate::snapshots::Store::reopen);
        self.app_dies();
    }

    /// Runs the next batch; `None` if it must wait for a snapshot.
    pub fn run(
        &mut self,
        ledger: &Ledger,
        accident: Option<Accident>,
    ) -> Result<Option<Ran>, Violation> {
        let execution = self
            .queue
            .front()
            .cloned()
            .expect("an app is started for a batch");
        let sequence = execution.sequence;
        self.rebuild.is_waiting = true;
        if !self.before(&execution, ledger)? {
            return Ok(None);
        }
        if let Some(Oddness::Split(side)) = &mut self.oddness {
            side.learn(ledger);
        }
        if self.noted.0 < sequence {
            self.noted = (sequence, BTreeMap::new());
        }
        let (mut outcomes, mut calls) = (Vec::new(), Vec::new());
        for (number, item) in execution.items.iter().enumerate() {
            let refused = |kind, text| Some(self.answers.write(item, kind, text));
            outcomes.push(match item.judgement {
                Judgement::Late => refused(LeafKind::Late, LATE.to_owned()),
                Judgement::Reused(sequence, index) => {
                    refused(LeafKind::Reused, format!("used at {sequence}/{index}"))
                }
                Judgement::Call(ordinal) => {
                    let (id, time) = (item.request_id, execution.times.of(ordinal));
                    calls.push(Called { ordinal, id, time });
                    let point = accident.filter(|it| it.item == number).map(|it| it.point);
                    let Some(outcome) = self.call(ordinal, item, ledger, point)? else {
                        return Ok(None);
                    };
                    outcome
                }
            });
        }
        self.queue.pop_front();
        self.rebuild.is_waiting = false;
        self.note_outcomes(sequence, &outcomes);
        let held = self.release(&execution, &outcomes)?;
        let outcomes = execution.recorded.is_none().then_some(outcomes);
        Ok(Some(Ran {
            execution,
            outcomes,
            calls,
            held,
        }))
    }

    /// A durable app that is further already knows its last answer, and no other. `None` if the call
    /// must wait for a snapshot.
    fn call(
        &mut self,
        ordinal: u64,
        item: &ExecutionItem,
        ledger: &Ledger,
        accident: Option<Fault>,
    ) -> Result<Option<Outcome>, Violation> {
        if ordinal >= self.bank.applied && accident == Some(Fault::AppBefore) {
            self.app_dies();
        }
        if !self.prepare_replay(ordinal, ledger) {
            return Ok(None);
        }
        if self.bank.applied + 1 == ordinal {
            self.bank.call(&item.request);
        }
        if ordinal >= self.bank.applied && accident == Some(Fault::AppAfter) {
            self.replays.app_died_in(ordinal);
            self.app_dies();
        }
        if !self.bring_to(ordinal, ledger)? {
            return Ok(None);
        }
        if ordinal < self.bank.applied {
            return Ok(Some(self.noted.1.get(&ordinal).cloned().unwrap_or(None)));
        }
        if self.snapshots.is_some() {
            let (sequence, bank) = (item.place.sequence, self.bank.clone());
            self.responses.push(Response { sequence, bank });
        }
        let outcome = Some(self.answers.write(item, LeafKind::App, self.last_answer()));
        self.noted.1.insert(ordinal, outcome.clone());
        if accident == Some(Fault::AppRecorded) {
            self.app_dies();
        }
        Ok(Some(outcome))
    }

    fn last_answer(&self) -> String {
        let Bank { applied, last, .. } = &self.bank;
        let mark = self.oddness.and_then(|oddness| oddness.mark(*applied));
        let mark = mark.or_else(|| self.symptom());
        mark.map_or_else(|| last.clone(), |mark| format!("{last} at {mark}"))
    }

    fn app_dies(&mut self) {
        if self.kind == AppKind::Memory {
            self.reset_app();
        }
    }

    /// Replays every call up to `last` that the app has not executed. Returns false if that must
    /// wait for a snapshot.
    fn bring_to(&mut self, last: u64, ledger: &Ledger) -> Result<bool, Violation> {
        if !self.prepare_replay(last, ledger) {
            return Ok(false);
        }
        let applied = self.bank.applied;
        if applied >= last {
            return Ok(true);
        }
        let lacking = ledger
            .since(ledger.first_bodies())
            .filter(|it| it.ordinal > applied);
        // A bank reads no clock.
        let certified = lacking.filter_map(|it| it.calls(it.time.into()).map(Rc::new));
        for execution in certified.chain(self.history.iter().cloned()) {
            for (index, item) in execution.items.iter().enumerate() {
                let ordinal = self.bank.applied + 1;
                if ordinal <= last && item.judgement == (Judgement::Call(ordinal)) {
                    self.replays.plan(&execution, index, ordinal)?;
                    self.bank.call(&item.request);
                }
            }
        }
        Violation::unless(self.bank.applied == last, "exactly-once", || {
            format!("an app is given call {last} after {}", self.bank.applied)
        })?;
        Ok(true)
    }
}

/// The verdict of a bank: what differed, in words.
#[derive(Debug)]
pub struct Verdicts(pub Membership);

impl VerdictWriter for Verdicts {
    fn verdict(&self, place: Place, request: &Request, why: &Disagreement) -> Answer {
        let content = format!("{} answers, {} lost", why.answers, why.lost);
        sealed(&self.0, place, request, LeafKind::Verdict, &content)
    }
}

fn sealed(
    membership: &Membership,
    place: Place,
    request: &Request,
    kind: LeafKind,
    content: &str,
) -> Answer {
    let none = RequestFields::default();
    let block = FieldBlock::build(none, [("content-type", &b"text/plain"[..])]);
    let block = block.expect("one plain field makes a block");
    let request_digest = request.identity().0;
    let key = request.signer_key_hash().or_else(|| request.key_hash());
    let key = key.unwrap_or(request_digest);
    let leaf = ResponseLeaf {
        service: membership.service().clone(),
        sequence: place.sequence.0,
        index: place.index,
        time_ms: place.time.0,
        key,
        id: request_digest,
        until_ms: place.until.0,
        request: request_digest,
        status: match kind {
            LeafKind::App => 200,
            LeafKind::Reused => 422,
            LeafKind::Late => 408,
            LeafKind::Verdict => 502,
        },
        kind,
        fields: block.digest(),
        content_length: content.len() as u64,
        content: Digest::of(content.as_bytes()),
        state: None,
    };
    Answer {
        leaf: Bytes::from(leaf.to_text()),
        fields: Bytes::from(block.to_text()),
        content: Bytes::copy_from_slice(content.as_bytes()),
    }
}
