//! An app that answers with the number of the call, and what is said where apps differ.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use byzantine_consensus::{
    Answer, Disagreement, Event, Execution, ExecutionItem, Held, Judgement, Outcome, Place,
    PromisedAnswer, ReadCall, Request, RequestId, Sequence, UnixMicros, VerdictWriter,
};
use byzantine_proof::{Digest, FieldBlock, LeafKind, RequestFields, ResponseLeaf};

/// It keeps its state when its replica stops.
#[derive(Default)]
pub struct App {
    pub calls: Vec<RequestId>,
    /// The time of each call, which must be the same whenever it is given again.
    pub times: BTreeMap<u64, UnixMicros>,
    /// Whether it answers like no other app, except under `/even`.
    pub odd: bool,
    /// The requests whose target starts with this lose their answers.
    pub loses: Option<&'static str>,
    /// Whether it belongs to a second group of apps, which agree only with each other, except under
    /// `/even`.
    pub split: bool,
    pub paused: bool,
    /// How many spaces follow each answer.
    pub padding: usize,
    pub call_time: Duration,
    /// The batches that it executed tentatively, and the sequences whose outcomes came from that.
    pub offered: Vec<Execution>,
    pub used: Vec<u64>,
    /// The sequences that its replica started while it abstained.
    pub abstained: Vec<u64>,
    held: Option<Held<Vec<Outcome>>>,
    /// When its last call ends.
    pub(super) clock: Duration,
    queue: VecDeque<Execution>,
    pub(super) reads: Vec<ReadCall>,
    /// The last sequence that the present process gave it.
    given: Sequence,
}

impl App {
    pub(super) fn give(&mut self, execution: Execution) {
        assert!(
            execution.sequence > self.given,
            "sequences run in order, once each"
        );
        self.given = execution.sequence;
        if execution.abstains {
            self.abstained.push(execution.sequence.0);
        }
        for item in &execution.items {
            if let Judgement::Call(ordinal) = item.judgement {
                let time = execution.times.of(ordinal);
                assert_eq!(*self.times.entry(ordinal).or_insert(time), time);
            }
        }
        self.queue.push_back(execution);
    }

    /// Executes a batch at once, and forgets its calls.
    pub(super) fn offer(&mut self, execution: Execution, now: Duration) {
        assert!(execution.sequence > self.given, "it has not committed");
        if self.queue.is_empty() {
            let before = self.calls.len();
            self.clock = self.clock.max(now);
            let items = execution.items.iter();
            let outcomes = items.map(|it| self.outcome(0, it.place, it)).collect();
            self.calls.truncate(before);
            self.held = Some(Held::new(execution.clone(), outcomes));
        }
        self.offered.push(execution);
    }

    pub(super) fn disconnect(&mut self) {
        self.held = None;
        self.queue.clear();
        self.reads.clear();
        self.given = Sequence(0);
    }

    /// Runs up to the next sequence for which member `id` waits.
    pub(super) fn run_next(&mut self, id: usize, now: Duration) -> Option<Event> {
        self.clock = self.clock.max(now);
        while !self.paused {
            let calls = self.calls.len() as u64;
            if let Some(due) = self.reads.iter().position(|it| it.calls <= calls) {
                return Some(self.read(due));
            }
            let execution = self.queue.pop_front()?;
            let (items, started) = (execution.items.iter(), self.clock);
            let mut outcomes = items.map(|it| self.outcome(id, it.place, it)).collect();
            if let Some(released) = self.held.take().and_then(|it| it.release(&execution)) {
                (outcomes, self.clock) = (released, started);
                self.used.push(execution.sequence.0);
            }
            if execution.recorded.is_none() {
                return Some(Event::Ran {
                    sequence: execution.sequence,
                    outcomes,
                });
            }
        }
        None
    }

    /// Answers a waiting read with the parity of the calls before it, unless it has executed more.
    pub fn read(&mut self, position: usize) -> Event {
        let call = self.reads.remove(position);
        let content = (call.calls % 2 + u64::from(self.odd)).to_string();
        let answer = answer(call.place, &call.request, LeafKind::App, 200, content);
        let passed = call.calls < self.calls.len() as u64;
        Event::WasRead(call.ticket, (!passed).then_some(answer))
    }

    fn outcome(&mut self, id: usize, place: Place, item: &ExecutionItem) -> Outcome {
        let target = &item.request.target;
        let [odd, split] = [self.odd, self.split].map(|it| it && !target.starts_with("/even"));
        let (kind, status, content) = match item.judgement {
            Judgement::Late => (LeafKind::Late, 408, "late".to_owned()),
            Judgement::Reused(sequence, index) => {
                (LeafKind::Reused, 422, format!("used at {sequence}/{index}"))
            }
            Judgement::Call(ordinal) if !self.call(ordinal, item.request_id) => {
                return None;
            }
            Judgement::Call(_) if self.loses.is_some_and(|it| target.starts_with(it)) => {
                return None;
            }
            Judgement::Call(ordinal) if odd => {
                (LeafKind::App, 200, format!("app {id} says {ordinal}"))
            }
            Judgement::Call(ordinal) if split => (LeafKind::App, 500, ordinal.to_string()),
            Judgement::Call(ordinal) => (LeafKind::App, 200, ordinal.to_string()),
        };
        let content = content + &" ".repeat(self.padding);
        Some(answer(place, &item.request, kind, status, content))
    }

    /// Makes a call; `false` if it was made before a crash, which took its answer.
    fn call(&mut self, ordinal: u64, request: RequestId) -> bool {
        let place = usize::try_from(ordinal - 1).unwrap();
        let new = place == self.calls.len();
        self.clock += self.call_time;
        self.calls.extend(new.then_some(request));
        assert_eq!(self.calls.get(place), Some(&request), "call {ordinal}");
        new
    }
}

#[derive(Debug)]
pub(super) struct Verdicts;

impl VerdictWriter for Verdicts {
    fn verdict(&self, place: Place, request: &Request, why: &Disagreement) -> Answer {
        let digest = |it: &PromisedAnswer| {
            ResponseLeaf::parse(str::from_utf8(&it.leaf).unwrap())
                .unwrap()
                .content
        };
        let differs = why
            .shown
            .iter()
            .any(|it| digest(it) != digest(&why.shown[0]));
        let content = if differs { "differs" } else { "is equal" };
        let text = format!(
            "{} answers, {} lost, content {content}",
            why.answers, why.lost
        );
        answer(place, request, LeafKind::Verdict, 502, text)
    }

    fn verdict_without_quorum(
        &self,
        place: Place,
        request: &Request,
        _: &Disagreement,
        differs: bool,
    ) -> Answer {
        let text = if differs { "differs" } else { "too few" };
        answer(place, request, LeafKind::Verdict, 502, text.to_owned())
    }
}

pub fn leaf(answer: &Answer) -> ResponseLeaf {
    ResponseLeaf::parse(std::str::from_utf8(&answer.leaf).unwrap()).unwrap()
}

fn answer(place: Place, request: &Request, kind: LeafKind, status: u16, content: String) -> Answer {
    let fields = [("content-type", &b"text/plain"[..])];
    let block = FieldBlock::build(RequestFields::default(), fields).unwrap();
    let leaf = ResponseLeaf {
        service: super::keys::service(),
        sequence: place.sequence.0,
        index: place.index,
        time_ms: place.time.0,
        kind,
        key: request.signer_key_hash().or(request.key_hash()).unwrap(),
        id: request.identity().0,
        until_ms: place.until.0,
        request: Digest::of(&request.encode()),
        status,
        fields: block.digest(),
        content_length: content.len() as u64,
        content: Digest::of(content.as_bytes()),
        state: None,
    };
    Answer {
        leaf: leaf.to_text().into(),
        fields: block.to_text().into(),
        content: content.into(),
    }
}
