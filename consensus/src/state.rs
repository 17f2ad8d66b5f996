//! The replicated state: agreed time, the number of calls, and which requests have run.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use bytes::Bytes;
use byzantine_proof::BatchLeaf;

use crate::context::Context;
use crate::limits::KEY_GRACE;
use crate::run::{Judged, Run};
use crate::wire::WholeBatch;
use crate::{
    Digest, Found, Judgement, KnownRequest, LedgerState, Remembered, RequestId, Sequence, Settled,
    Stopped, UnixMillis, World,
};

#[derive(Debug, Default)]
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

    /// Rule 10: starts the next batch at its own time, or at the one before if that is later.
    pub(crate) fn start(
        &mut self,
        cx: &Context,
        whole: Arc<WholeBatch>,
        world: &mut dyn World,
    ) -> Result<Run, Stopped> {
        self.started = whole.known.id.sequence;
        self.time = self.time.max(whole.batch().time().unwrap_or_default());
        let mut items = Vec::with_capacity(whole.requests.len());
        for request in &whole.requests {
            if let Some(judgement) = self.judge(cx, request, self.find(request, world)?) {
                items.push(self.apply(cx, request.clone(), judgement, count(items.len())));
            }
        }
        let batch_leaf = self.batch_leaf(cx, &whole, items.len());
        Ok(Run {
            whole,
            time: self.time,
            items,
            calls: self.calls,
            batch_leaf,
        })
    }

    /// Rule 11: what becomes of a request; `None` where it makes no leaf.
    ///
    /// A request runs no later than its end, and is remembered for as long as it would be judged.
    /// So it runs once, and a 408 is true.
    fn judge(&self, cx: &Context, request: &KnownRequest, found: Found) -> Option<Judgement> {
        let (time, horizon) = (
            self.time,
            self.time.after(cx.config.key_retention + KEY_GRACE),
        );
        if request
            .end
            .is_some_and(|end| end.after(KEY_GRACE) < time || end > horizon)
        {
            return None;
        }
        if found.answer(request.id, time).is_some() {
            return None;
        }
        if request.end.is_some_and(|end| end < time) {
            return Some(Judgement::Late);
        }
        Some(match found.call.filter(|first| first.until >= time) {
            Some(Remembered {
                sequence, index, ..
            }) => Judgement::Reused { sequence, index },
            None => Judgement::Call {
                ordinal: self.calls + 1,
            },
        })
    }

    /// Rule 11: remembers a request for as long as its judgement demands.
    fn apply(
        &mut self,
        cx: &Context,
        request: KnownRequest,
        judgement: Judgement,
        index: u32,
    ) -> Judged {
        let called = matches!(judgement, Judgement::Call { .. });
        let end = request
            .end
            .unwrap_or(self.time.after(cx.config.key_retention));
        let until = if called && !request.safe {
            end
        } else {
            self.time
        }
        .after(KEY_GRACE);
        self.calls += u64::from(called);
        self.remember(called.then_some(request.key_hash), request.id, index, until);
        Judged {
            request,
            judgement,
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
        for (index, it) in (0..).zip(&settled.answers) {
            self.remember(it.call.map(|_| it.key_hash), it.request_id, index, it.until);
        }
    }

    /// Rule 12: what the log names of a request, or will name.
    fn find(&self, request: &KnownRequest, world: &mut dyn World) -> Result<Found, Stopped> {
        let kept = world.find(&request.key_hash, &request.id)?;
        Ok(Found {
            call: self.keys.get(&request.key_hash).copied().or(kept.call),
            refusal: self.refusals.get(&request.id).copied().or(kept.refusal),
        })
    }

    /// The sequence that answers a request, if that is remembered.
    pub(crate) fn answered(
        &self,
        request: &KnownRequest,
        world: &mut dyn World,
    ) -> Result<Option<Sequence>, Stopped> {
        let leaf = self.find(request, world)?.answer(request.id, self.time);
        Ok(leaf.map(|leaf| leaf.sequence))
    }

    fn batch_leaf(&self, cx: &Context, whole: &WholeBatch, leaves: usize) -> Bytes {
        let leaf = BatchLeaf {
            service: cx.config.membership.service().clone(),
            sequence: self.started.0,
            time_ms: self.time.0,
            batch: whole.known.id.digest,
            leaves: count(leaves),
            duplicates: count(whole.requests.len() - leaves),
            calls: self.calls,
            resolved: whole
                .batch()
                .resolutions()
                .iter()
                .map(|it| it.sequence.0)
                .collect(),
        };
        Bytes::from(leaf.to_text())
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
        self.running
            .front()
            .map_or(self.started, |first| first.previous())
    }

    pub(crate) const fn started(&self) -> Sequence {
        self.started
    }

    pub(crate) const fn time(&self) -> UnixMillis {
        self.time
    }

    pub(crate) const fn calls(&self) -> u64 {
        self.calls
    }
}

fn count(requests: usize) -> u32 {
    u32::try_from(requests).expect("a batch has at most 256 requests")
}
