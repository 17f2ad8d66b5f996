//! The replicated state: agreed time, the number of calls, and which requests have run.

use std::collections::{BTreeMap, VecDeque};

use byzantine_behavior::Feature;
use byzantine_proof::{BatchLeaf, TICK_MEMORY_MS};

use crate::limits::KEY_GRACE;
use crate::role::{Role, awaited_after, is_forged_record};
use crate::sender::{Sender, key_hash};
use crate::{
    CallTimes, Content, Context, Digest, Execution, ExecutionItem, Found, Judgement, KnownRequest,
    LedgerState, Outcall, Place, Remembered, RequestId, Sequence, Settled, Stopped, UnixMillis,
    WholeBatch, World,
};

#[derive(Debug, Default, Clone)]
pub(crate) struct State {
    /// The last sequence that was judged or followed; time and calls are as of its end.
    started: Sequence,
    time: UnixMillis,
    calls: u64,
    /// What the ledger was not given yet: calls by key, and 408s and 422s by request.
    keys: BTreeMap<Digest, Remembered>,
    refusals: BTreeMap<RequestId, Remembered>,
    /// The sequences that the app was given and has not reported, ascending.
    running: VecDeque<Sequence>,
    /// The last agreed time at which a leaf that the ledger lacks may be remembered.
    lacks_keys_until: Option<UnixMillis>,
    /// The outcall whose outcome the next sequence decides. There is none after a certificate.
    awaited: Option<Outcall>,
    /// How many records this process has judged to be calls.
    records: u64,
}

impl State {
    pub(crate) fn new(ledger: &LedgerState) -> Self {
        Self {
            started: ledger.sequence,
            time: ledger.time,
            calls: ledger.ordinal,
            ..Self::default()
        }
    }

    pub(crate) const fn lack_keys_until(&mut self, expiry: Option<UnixMillis>) {
        self.lacks_keys_until = expiry;
    }

    /// Rule 65: whether it knows every request that is still remembered.
    pub(crate) fn can_judge(&self) -> bool {
        self.lacks_keys_until < Some(self.time)
    }

    /// Rule 10: starts the next batch at its own time, or at the one before if that is later.
    pub(crate) fn start(
        &mut self,
        cx: &Context,
        whole: &WholeBatch,
        world: &mut dyn World,
    ) -> Result<Execution, Stopped> {
        let (previous, first) = (self.time, self.calls + 1);
        self.started = whole.id.sequence;
        if let Content::Requests { time, .. } = whole.batch.content {
            self.time = self.time.max(time);
        }
        self.awaited = awaited_after(cx, self.awaited, whole);
        let mut items = Vec::with_capacity(whole.requests.len());
        for request in &whole.requests {
            let sender = Sender::of(cx, request, world);
            // Rule 11: a forgery makes no leaf, so it cannot take the key of the true request.
            if sender == Sender::Forger || is_forged_record(cx, request) {
                continue;
            }
            if let Some(judgement) = self.judge(cx, request, self.find(cx, request, world)?) {
                items.push(ExecutionItem {
                    place: self.apply(cx, (request, sender), judgement, count(items.len())),
                    request_id: request.identity,
                    request: request.decoded(),
                    judgement,
                });
            }
        }
        self.records += u64::from(self.awaited.is_some_and(|it| it.number > 1));
        let calls = first..self.calls + 1;
        Ok(Execution {
            sequence: self.started,
            batch: whole.id.digest,
            times: CallTimes::new(cx.members.behavior, previous, self.time, &calls),
            items,
            recorded: None,
            abstains: false,
        })
    }

    /// Rule 11: what becomes of a request; `None` where it makes no leaf.
    ///
    /// A request runs no later than its end, and is remembered for as long as it would be judged.
    /// So it runs once, and a 408 is true.
    fn judge(&self, cx: &Context, request: &KnownRequest, found: Found) -> Option<Judgement> {
        let (time, ordinal) = (self.time, self.calls + 1);
        // Rule 78: a tick is a call or nothing, so no attempt can take its key or bar it.
        if let Some(tick) = request.tick() {
            let schedule = cx.members.schedule_of(request, &tick)?;
            let runs = schedule.due(time.0) == Some(tick) && found.call.is_none();
            return runs.then_some(Judgement::Call(ordinal));
        }
        // Rule 100: so is a record, by its position alone.
        if let Role::Record(outcall) = Role::of(cx, request) {
            return (self.awaited == Some(outcall.next())).then_some(Judgement::Call(ordinal));
        }
        let horizon = time.after(cx.config.key_retention + KEY_GRACE);
        let call = found.call.filter(|it| it.until >= time);
        // Earlier versions say that a request never ran even if its key has a call.
        let can_be_late = call.is_none() || !Feature::TrueRefusals.is_in(cx.members.behavior);
        match (request.end, call) {
            (Some(end), _) if end.after(KEY_GRACE) < time || end > horizon => None,
            _ if found.answer(request.identity, time).is_some() => None,
            (Some(end), _) if end < time && can_be_late => Some(Judgement::Late),
            (_, Some(it)) => Some(Judgement::Reused(it.sequence, it.index)),
            _ => Some(Judgement::Call(ordinal)),
        }
    }

    /// Rule 11: remembers a request for as long as its judgement demands.
    fn apply(
        &mut self,
        cx: &Context,
        (request, sender): (&KnownRequest, Sender),
        how: Judgement,
        index: u32,
    ) -> Place {
        let called = matches!(how, Judgement::Call(_));
        // A signed read that is forgotten before its end could be replayed in its client's name.
        let repeatable = request.safe && sender == Sender::Anonymous;
        let until = match (request.tick(), request.end) {
            (Some(tick), _) => UnixMillis(tick.at_ms() + TICK_MEMORY_MS),
            _ if !called || repeatable => self.time.after(KEY_GRACE),
            (None, Some(end)) => end.after(KEY_GRACE),
            (None, None) => self.time.after(cx.config.key_retention + KEY_GRACE),
        };
        self.calls += u64::from(called);
        self.remember(
            called.then(|| key_hash(cx, request)),
            request.identity,
            index,
            until,
        );
        Place {
            sequence: self.started,
            index,
            time: self.time,
            until,
        }
    }

    fn remember(&mut self, called: Option<Digest>, id: RequestId, index: u32, until: UnixMillis) {
        let leaf = Remembered {
            id,
            sequence: self.started,
            index,
            until,
        };
        match called {
            Some(key) => self.keys.insert(key, leaf),
            None => self.refusals.insert(id, leaf),
        };
    }

    /// Rule 12: takes the next sequence from its certified leaves, without judging it.
    pub(crate) fn follow(&mut self, settled: &Settled) {
        (self.started, self.time, self.calls) = (settled.sequence, settled.time, settled.ordinal);
        self.awaited = None;
        for (index, it) in (0..).zip(&settled.answers) {
            self.remember(it.call.map(|_| it.key_hash), it.request_id, index, it.until);
        }
    }

    /// Rule 12: what the log names of a request, or will name.
    pub(crate) fn find(
        &self,
        cx: &Context,
        it: &KnownRequest,
        world: &mut dyn World,
    ) -> Result<Found, Stopped> {
        let key = key_hash(cx, it);
        let kept = world.find(&key, &it.identity)?;
        Ok(Found {
            call: self.keys.get(&key).copied().or(kept.call),
            refusal: self.refusals.get(&it.identity).copied().or(kept.refusal),
        })
    }

    /// The leaf that ends the sequence that started last.
    pub(crate) fn batch_leaf(&self, cx: &Context, whole: &WholeBatch, leaves: usize) -> BatchLeaf {
        let resolved = whole.batch.resolutions().iter();
        BatchLeaf {
            service: cx.config.membership.service().clone(),
            sequence: self.started.0,
            time_ms: self.time.0,
            batch: whole.id.digest,
            leaves: count(leaves),
            duplicates: count(whole.requests.len() - leaves),
            calls: self.calls,
            resolved: resolved.map(|it| it.sequence.0).collect(),
        }
    }

    /// Forgets what [`World::find`] knows by now.
    pub(crate) fn forget(&mut self, kept: Sequence) {
        self.keys.retain(|_, leaf| leaf.sequence > kept);
        self.refusals.retain(|_, leaf| leaf.sequence > kept);
    }

    pub(crate) fn running(&mut self, sequence: Sequence) {
        self.running.push_back(sequence);
    }

    pub(crate) fn ran(&mut self, sequence: Sequence) {
        self.running.retain(|running| *running > sequence);
    }

    /// Up to where the app has run everything.
    pub(crate) fn executed(&self) -> Sequence {
        let first = self.running.front();
        first.map_or(self.started, |it| it.previous())
    }

    pub(crate) const fn started(&self) -> Sequence {
        self.started
    }

    pub(crate) const fn awaited(&self) -> Option<Outcall> {
        self.awaited
    }

    pub(crate) const fn records(&self) -> u64 {
        self.records
    }

    pub(crate) const fn calls(&self) -> u64 {
        self.calls
    }

    pub(crate) const fn time(&self) -> UnixMillis {
        self.time
    }
}

fn count(requests: usize) -> u32 {
    u32::try_from(requests).expect("a batch has at most 256 requests")
}
