//! The batches that votes name, and their bodies as they come together.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;

use crate::{
    Batch, BatchId, BatchLength, Blob, Context, KnownRequest, Record, RequestId, WholeBatch,
};

/// A batch is partial or whole, never both.
#[derive(Debug, Default)]
pub(crate) struct Batches {
    partial: BTreeMap<BatchId, (Batch, Bodies)>,
    whole: BTreeMap<BatchId, Arc<WholeBatch>>,
    /// Some of the whole ones.
    journaled: BTreeSet<BatchId>,
}

/// The bodies of a partial batch, by their places in it. None once it has proved too long.
#[derive(Debug, Default)]
struct Bodies {
    here: BTreeMap<u8, KnownRequest>,
    missing: BTreeMap<RequestId, u8>,
    length: BatchLength,
    too_long: bool,
}

impl Batches {
    pub(crate) fn insert(&mut self, batch: Batch) -> BatchId {
        let id = batch.id();
        if !self.contains(&id) {
            let (mut bodies, ids) = (Bodies::default(), batch.requests().iter().copied());
            bodies.missing.extend(ids.zip(0..=u8::MAX));
            self.partial.insert(id, (batch, bodies));
        }
        id
    }

    /// Adds a batch if it is the empty one, which is known by its name alone.
    pub(crate) fn insert_if_empty(&mut self, id: BatchId) {
        if Batch::empty(id.sequence).id() == id {
            self.insert(Batch::empty(id.sequence));
        }
    }

    /// Takes the missing bodies that `find` has.
    pub(crate) fn gather<'a>(&mut self, find: impl Fn(&RequestId) -> Option<&'a KnownRequest>) {
        for (id, (batch, bodies)) in self.partial.extract_if(.., |_, (_, it)| it.gather(&find)) {
            let requests = bodies.here.into_values().collect();
            self.whole.insert(id, WholeBatch::new(id, batch, requests));
        }
    }

    pub(crate) fn wants(&self, request: &RequestId) -> bool {
        let mut partial = self.partial.values();
        partial.any(|(_, bodies)| bodies.missing.contains_key(request))
    }

    pub(crate) fn contains(&self, id: &BatchId) -> bool {
        self.whole.contains_key(id) || self.partial.contains_key(id)
    }

    pub(crate) fn whole(&self, id: &BatchId) -> Option<&Arc<WholeBatch>> {
        self.whole.get(id)
    }

    pub(crate) fn is_too_long(&self, id: &BatchId) -> bool {
        self.partial.get(id).is_some_and(|(_, it)| it.too_long)
    }

    /// The places of the bodies that a batch lacks.
    pub(crate) fn missing(&self, id: &BatchId) -> impl Iterator<Item = u8> {
        let partial = self.partial.get(id).into_iter();
        partial.flat_map(|(_, bodies)| bodies.missing.values().copied())
    }

    /// Writes a whole batch to the journal, once.
    pub(crate) fn journal(&mut self, cx: &Context, id: &BatchId) {
        if self.journaled.insert(*id) {
            cx.out.write(self.record(id));
        }
    }

    pub(crate) fn restore(&mut self, batch: &[u8], bodies: &[Bytes]) {
        let requests: Option<Vec<_>> = bodies.iter().map(KnownRequest::parse).collect();
        if let Some((batch, requests)) = Batch::decode(batch).zip(requests) {
            let id = batch.id();
            self.whole.insert(id, WholeBatch::new(id, batch, requests));
            self.journaled.insert(id);
        }
    }

    pub(crate) fn records(&self) -> impl Iterator<Item = Record> {
        self.journaled.iter().map(|id| self.record(id))
    }

    fn record(&self, id: &BatchId) -> Record {
        Record::Batch(self.whole[id].bytes.clone(), self.whole[id].bodies())
    }

    pub(crate) fn retain(&mut self, keep: impl Fn(&BatchId) -> bool) {
        self.partial.retain(|id, _| keep(id));
        self.whole.retain(|id, _| keep(id));
        self.journaled.retain(keep);
    }

    pub(crate) fn blobs(&self) -> impl Iterator<Item = Blob> {
        let partial = self.partial.values().flat_map(|(_, it)| it.here.values());
        let whole = self.whole.values().flat_map(|it| &it.requests);
        partial.chain(whole).filter_map(|request| request.blob)
    }
}

impl Bodies {
    /// Rule 5: takes bodies as long as they fit, and tells whether the batch is whole. So a
    /// primary that names too much costs no more memory than one that does not.
    fn gather<'a>(&mut self, find: impl Fn(&RequestId) -> Option<&'a KnownRequest>) -> bool {
        self.missing.retain(|id, place| {
            let Some(request) = find(id) else { return true };
            self.too_long |= !self.length.takes(request);
            self.here.insert(*place, request.clone());
            false
        });
        if self.too_long {
            self.missing.clear();
            self.here.clear();
        }
        self.missing.is_empty() && !self.too_long
    }
}
