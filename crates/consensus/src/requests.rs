//! Requests that are not committed yet: what waits, whose it is, and until when. In memory only.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::limits::{
    BATCH_REQUESTS, BATCH_TIMEOUT, EXTENDED_REQUEST_BYTES, HELD_BYTES, HELD_REQUESTS, NAMES,
    PIPELINE, REQUEST_LIFETIME,
};
use crate::role::Role;
use crate::{
    Batch, BatchLength, Blob, Context, Digest, Dropped, Frame, KnownRequest, Notice, Outcall,
    Rejection, ReplicaId, RequestId, Result, Sequence, Stopwatch, Submitted, UnixMillis, ensure,
};

/// Whose share of memory and of batches a request uses.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Source {
    Gateway(ReplicaId),
    PassedOnBy(ReplicaId),
}

#[derive(Debug, Default)]
pub(crate) struct Requests {
    /// None of these is remembered by the log.
    held: BTreeMap<RequestId, Held>,
    /// The identity and the id of each.
    identities: BTreeSet<(RequestId, RequestId)>,
    /// The held requests in the order of their arrival.
    arrived: BTreeMap<u64, RequestId>,
    /// The held requests that are not proposed yet, by arrival.
    waiting: BTreeMap<u64, RequestId>,
    /// The same for calling requests, which are not among those.
    calling: BTreeMap<u64, RequestId>,
    /// Whether the last requests that this replica proposed were a calling one.
    has_called: bool,
    /// What the proposals of this view name, until their sequences start.
    proposed: BTreeMap<RequestId, Sequence>,
    shares: BTreeMap<Source, Share>,
    arrivals: u64,
    /// Runs while the primary has room for requests.
    room: Stopwatch,
    next_waiting: Duration,
    puts_reads_first: bool,
}

#[derive(Debug)]
struct Held {
    request: KnownRequest,
    role: Role,
    source: Source,
    /// Whether this replica's gateway waits for it.
    own: bool,
    since: UnixMillis,
    arrival: u64,
    /// When it came or the view began, and what `room` read then.
    came: Duration,
    room: Duration,
}

#[derive(Debug, Default)]
struct Share {
    requests: usize,
    bytes: usize,
}

impl Requests {
    /// Rule 3: holds a request for a minute from when a gateway took it in. A backup takes it in
    /// the first half only: with requests about to lapse, a faulty replica could have any primary
    /// suspected.
    pub(crate) fn take(
        &mut self,
        cx: &Context,
        request: KnownRequest,
        since: UnixMillis,
        source: Source,
    ) -> Result {
        let (since, own) = (since.min(cx.time.unix), source == Source::Gateway(cx.own()));
        let oldest = REQUEST_LIFETIME / if cx.is_primary() { 1 } else { 2 };
        if let Some(held) = self.held.get_mut(&request.id) {
            (held.since, held.own) = (held.since.max(since), held.own || own);
        } else if since.after(oldest) >= cx.time.unix {
            self.check_share(source)?;
            self.arrivals += 1;
            self.insert(Held {
                role: Role::of(cx, &request),
                request,
                source,
                own,
                since,
                arrival: self.arrivals,
                came: cx.now(),
                room: self.room.read(cx.now()),
            });
        }
        Ok(())
    }

    /// Rule 4: refuses a source that has used up its share.
    pub(crate) fn check_share(&self, source: Source) -> Result {
        let has_room = |it: &Share| it.requests < HELD_REQUESTS && it.bytes < HELD_BYTES;
        let within = self.shares.get(&source).is_none_or(has_room);
        ensure(within, Rejection::Quota)
    }

    fn insert(&mut self, held: Held) {
        let share = self.shares.entry(held.source).or_default();
        share.requests += 1;
        share.bytes += held.request.bytes.len();
        if !self.proposed.contains_key(&held.request.id) {
            self.line(held.role).insert(held.arrival, held.request.id);
        }
        self.arrived.insert(held.arrival, held.request.id);
        self.identities
            .insert((held.request.identity, held.request.id));
        self.held.insert(held.request.id, held);
    }

    fn line(&mut self, role: Role) -> &mut BTreeMap<u64, RequestId> {
        match role {
            Role::Calling => &mut self.calling,
            Role::Ordinary | Role::Record(_) => &mut self.waiting,
        }
    }

    /// Removes a request, and tells the own gateway `why`, if it waits for it in vain.
    fn remove(&mut self, cx: &Context, id: RequestId, why: Option<Dropped>) {
        let Some(held) = self.held.remove(&id) else {
            return;
        };
        self.identities.remove(&(held.request.identity, id));
        self.arrived.remove(&held.arrival);
        self.line(held.role).remove(&held.arrival);
        let share = self.shares.entry(held.source).or_default();
        share.requests -= 1;
        share.bytes -= held.request.bytes.len();
        if let Some(why) = why.filter(|_| held.own) {
            cx.tell(Notice::Dropped(held.request.identity, why));
        }
    }

    /// Rule 3: drops the waiting requests whose minute is over. Rule 99: that of the `awaited` record
    /// begins anew, since nobody could submit it again.
    pub(crate) fn drop_lapsed(&mut self, cx: &Context, awaited: Option<Outcall>) {
        let record = awaited.and_then(|it| self.record_of(it));
        if let Some(held) = record.and_then(|id| self.held.get_mut(&id)) {
            held.since = cx.time.unix;
        }
        let over = |held: &&Held| held.since.after(REQUEST_LIFETIME) < cx.time.unix;
        let calling = self.calling.values().map(|id| &self.held[id]);
        let lapsed = self.queue().chain(calling).filter(over);
        let lapsed: Vec<_> = lapsed.map(|it| it.request.id).collect();
        for id in lapsed {
            self.remove(cx, id, Some(Dropped::Lapsed));
        }
    }

    /// Rule 6: the next batch, if one is due while `pending` batches wait for the primary's app.
    /// Rule 97: the oldest calling request and the other requests take turns.
    pub(crate) fn next_batch(&mut self, cx: &Context, pending: u64) -> Option<Vec<RequestId>> {
        let may_call = !self.has_called || self.waiting.is_empty();
        let calling = self.calling.values().next().filter(|_| may_call);
        let calling = calling.map(|id| vec![*id]);
        let is_calling = calling.is_some();
        let ids = calling.or_else(|| self.next_ordinary(cx, pending))?;
        self.has_called = is_calling;
        Some(ids)
    }

    fn next_ordinary(&self, cx: &Context, pending: u64) -> Option<Vec<RequestId>> {
        let came = self.queue().next()?.came;
        let full = || {
            let mut length = BatchLength::default();
            self.waiting.len() >= BATCH_REQUESTS
                || !self.queue().all(|it| length.takes(&it.request))
        };
        (pending < PIPELINE || cx.has_come(came + BATCH_TIMEOUT) || full()).then(|| self.fill())
    }

    /// Rule 6: the source with the fewest bytes in the batch is served next, its oldest request
    /// first. The oldest request of all is taken first, so even the longest has its turn.
    fn fill(&self) -> Vec<RequestId> {
        let (mut bytes, mut turns) = (BTreeMap::new(), BTreeMap::new());
        for held in self.queue() {
            let before = bytes.entry(held.source).or_insert(0);
            turns.insert((*before, held.arrival), held);
            *before += held.weight();
        }
        let (mut ids, mut length, mut full) = (Vec::new(), BatchLength::default(), BTreeSet::new());
        for held in turns.values() {
            if !full.contains(&held.source) && length.takes(&held.request) {
                ids.push(held.request.id);
            } else {
                full.insert(held.source);
            }
        }
        if self.puts_reads_first {
            ids.sort_by_key(|id| !self.held[id].request.safe);
        }
        ids
    }

    pub(crate) const fn put_reads_first(&mut self, is_on: bool) {
        self.puts_reads_first = is_on;
    }

    /// Notes that this replica voted for a batch: its requests wait no more.
    pub(crate) fn proposed(&mut self, batch: &Batch) {
        for id in batch.requests() {
            self.proposed.insert(*id, batch.sequence);
            if let Some(&Held { role, arrival, .. }) = self.held.get(id) {
                self.line(role).remove(&arrival);
            }
        }
    }

    /// Rule 3: drops the requests of a committed batch, and all that have the identity of one
    /// `with_leaf`. A held request is not remembered, so if it made no leaf, its key's end is out
    /// of range.
    pub(crate) fn committed(&mut self, cx: &Context, batch: &Batch, with_leaf: Vec<RequestId>) {
        for identity in with_leaf {
            while let Some(id) = self.first_with(identity) {
                self.remove(cx, id, None);
            }
        }
        for id in batch.requests() {
            self.remove(cx, *id, Some(Dropped::Gone));
        }
        self.release(batch.sequence);
    }

    fn first_with(&self, identity: RequestId) -> Option<RequestId> {
        let lowest = (identity, RequestId(Digest::from_bytes([0; 32])));
        let (found, id) = self.identities.range(lowest..).next()?;
        (*found == identity).then_some(*id)
    }

    /// Lets requests wait again that were proposed up to `sequence` in vain.
    fn release(&mut self, sequence: Sequence) {
        let released = self.proposed.extract_if(.., |_, at| *at <= sequence);
        for (id, _) in released.collect::<Vec<_>>() {
            if let Some(&Held { role, arrival, .. }) = self.held.get(&id) {
                self.line(role).insert(arrival, id);
            }
        }
    }

    /// Starts all waits anew for another primary.
    pub(crate) fn leave_view(&mut self, cx: &Context) {
        self.release(Sequence(u64::MAX));
        self.room = Stopwatch::default();
        for held in self.held.values_mut() {
            (held.came, held.room) = (cx.now(), Duration::ZERO);
        }
    }

    /// The oldest request, proposed or not, and for how long there was room for it.
    pub(crate) fn oldest(&self, cx: &Context) -> Option<(RequestId, Duration)> {
        let (id, room) = (self.arrived.values().next()?, self.room.read(cx.now()));
        Some((*id, room.saturating_sub(self.held[id].room)))
    }

    pub(crate) fn set_room(&mut self, cx: &Context, room: bool) {
        self.room.set_running(room, cx.now());
    }

    /// Rule 27: names the waiting requests to all members each T/2, so that a gateway that leaves
    /// out the primary cannot have it suspected, and a primary that leaves out a request is.
    pub(crate) fn show_waiting(&mut self, cx: &Context, timeout: Duration) {
        let oldest = self.arrived.values().next();
        let long = oldest.is_some_and(|id| cx.has_come(self.held[id].came + timeout / 2));
        if long && cx.has_come(self.next_waiting) {
            self.next_waiting = cx.now() + timeout / 2;
            let ids = self.arrived.values().take(NAMES).copied();
            cx.out.broadcast(Frame::Waiting(ids.collect()));
        }
    }

    fn queue(&self) -> impl DoubleEndedIterator<Item = &Held> {
        self.waiting.values().map(|id| &self.held[id])
    }

    /// The newest waiting request, which has its whole delay before it, and when the oldest came.
    pub(crate) fn sample(&self) -> Option<(&KnownRequest, Duration)> {
        let since = self.queue().next()?.came;
        Some((&self.queue().next_back()?.request, since))
    }

    pub(crate) fn has_calling(&self) -> bool {
        !self.calling.is_empty()
    }

    /// The held record of an outcall.
    pub(crate) fn record_of(&self, outcall: Outcall) -> Option<RequestId> {
        let record = self
            .held
            .values()
            .find(|it| it.role == Role::Record(outcall));
        record.map(|it| it.request.id)
    }

    pub(crate) fn is_waiting(&self, id: &RequestId) -> bool {
        let held = self.held.get(id);
        held.is_some_and(|it| self.waiting.contains_key(&it.arrival))
    }

    pub(crate) fn get(&self, id: &RequestId) -> Option<&KnownRequest> {
        self.held.get(id).map(|held| &held.request)
    }

    /// A request as it is passed on.
    pub(crate) fn submitted(&self, id: &RequestId) -> Option<Submitted> {
        self.held.get(id).map(Held::submitted)
    }

    /// Rule 4: what this replica's gateway repeats on a new link.
    pub(crate) fn own(&self) -> impl Iterator<Item = Submitted> {
        self.held.values().filter(|it| it.own).map(Held::submitted)
    }

    pub(crate) fn len(&self) -> usize {
        self.held.len()
    }

    pub(crate) fn blobs(&self) -> impl Iterator<Item = Blob> {
        self.held.values().filter_map(|held| held.request.blob)
    }

    pub(crate) fn is_bounded(&self) -> bool {
        let within = |it: &Share| {
            it.requests <= HELD_REQUESTS && it.bytes < HELD_BYTES + EXTENDED_REQUEST_BYTES
        };
        self.shares.values().all(within)
    }
}

impl Held {
    fn submitted(&self) -> Submitted {
        let (since, request) = (self.since, self.request.bytes.clone());
        Submitted { since, request }
    }

    /// Its bytes, where a short request counts for its place in a full batch.
    fn weight(&self) -> u64 {
        let place = crate::limits::BATCH_BYTES / BATCH_REQUESTS;
        self.request.bytes.len().max(place) as u64 + self.request.blob.map_or(0, |it| it.length)
    }
}
