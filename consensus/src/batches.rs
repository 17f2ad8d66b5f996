//! The batches that votes name, and their bodies as they come together.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;

use crate::outbox::Outbox;
use crate::wire::{BatchLength, KnownBatch, WholeBatch};
use crate::{Batch, BatchId, Blob, KnownRequest, Record, RequestId};

/// A batch is partial or whole, never both.
#[derive(Debug, Default)]
pub(crate) struct Batches {
    partial: BTreeMap<BatchId, Partial>,
    whole: BTreeMap<BatchId, Whole>,
}

#[derive(Debug)]
struct Partial {
    known: KnownBatch,
    bodies: Vec<Option<KnownRequest>>,
    /// The places of the bodies that are wanted: none once the batch has proved too long.
    missing: BTreeMap<RequestId, u8>,
    length: BatchLength,
    too_long: bool,
}

#[derive(Debug)]
struct Whole {
    batch: Arc<WholeBatch>,
    journaled: bool,
}

impl Batches {
    pub(crate) fn insert(&mut self, known: KnownBatch) {
        if !self.contains(&known.id) {
            self.partial.insert(known.id, Partial::new(known));
        }
    }

    /// Adds a batch if it is the empty one, which is known by its name alone.
    pub(crate) fn insert_if_empty(&mut self, id: BatchId) {
        if !self.contains(&id) && Batch::empty(id.sequence).digest() == id.digest {
            self.insert(KnownBatch::of(Batch::empty(id.sequence)));
        }
    }

    /// Takes the missing bodies that `find` has.
    pub(crate) fn gather<'a>(&mut self, find: impl Fn(&RequestId) -> Option<&'a KnownRequest>) {
        for (id, partial) in self.partial.extract_if(.., |_, it| it.gather(&find)) {
            let (batch, journaled) = (Arc::new(partial.finish()), false);
            self.whole.insert(id, Whole { batch, journaled });
        }
    }

    pub(crate) fn wants(&self, request: &RequestId) -> bool {
        self.partial
            .values()
            .any(|it| it.missing.contains_key(request))
    }

    pub(crate) fn contains(&self, id: &BatchId) -> bool {
        self.whole.contains_key(id) || self.partial.contains_key(id)
    }

    pub(crate) fn whole(&self, id: &BatchId) -> Option<&Arc<WholeBatch>> {
        self.whole.get(id).map(|it| &it.batch)
    }

    pub(crate) fn is_too_long(&self, id: &BatchId) -> bool {
        self.partial.get(id).is_some_and(|it| it.too_long)
    }

    /// The places of the bodies that a batch lacks.
    pub(crate) fn missing(&self, id: &BatchId) -> impl Iterator<Item = u8> {
        self.partial
            .get(id)
            .into_iter()
            .flat_map(|it| it.missing.values().copied())
    }

    /// Writes a whole batch to the journal, once.
    pub(crate) fn journal(&mut self, id: &BatchId, out: &mut Outbox) {
        if let Some(whole) = self.whole.get_mut(id).filter(|it| !it.journaled) {
            whole.journaled = true;
            out.write(whole.record());
        }
    }

    pub(crate) fn restore(&mut self, batch: Bytes, bodies: &[Bytes]) {
        let requests: Option<Vec<_>> = bodies.iter().map(KnownRequest::parse).collect();
        if let Some((known, requests)) = KnownBatch::parse(batch).zip(requests) {
            let (batch, journaled) = (Arc::new(WholeBatch { known, requests }), true);
            self.whole
                .insert(batch.known.id, Whole { batch, journaled });
        }
    }

    pub(crate) fn records(&self) -> impl Iterator<Item = Record> {
        self.whole
            .values()
            .filter(|it| it.journaled)
            .map(Whole::record)
    }

    pub(crate) fn retain(&mut self, keep: impl Fn(&BatchId) -> bool) {
        self.partial.retain(|id, _| keep(id));
        self.whole.retain(|id, _| keep(id));
    }

    pub(crate) fn blobs(&self) -> impl Iterator<Item = Blob> {
        let partial = self
            .partial
            .values()
            .flat_map(|it| it.bodies.iter().flatten());
        let whole = self.whole.values().flat_map(|it| &it.batch.requests);
        partial.chain(whole).filter_map(|request| request.blob)
    }
}

impl Partial {
    fn new(known: KnownBatch) -> Self {
        let ids = known.batch.requests();
        Self {
            bodies: vec![None; ids.len()],
            missing: ids.iter().copied().zip(0..=u8::MAX).collect(),
            length: BatchLength::default(),
            too_long: false,
            known,
        }
    }

    /// Rule 5: takes bodies as long as they fit, and tells whether the batch is whole. So a
    /// primary that names too much costs no more memory than one that does not.
    fn gather<'a>(&mut self, find: impl Fn(&RequestId) -> Option<&'a KnownRequest>) -> bool {
        self.missing.retain(|id, place| {
            let Some(request) = find(id) else { return true };
            self.too_long |= !self.length.takes(request);
            self.bodies[usize::from(*place)] = Some(request.clone());
            false
        });
        if self.too_long {
            self.missing.clear();
            self.bodies.clear();
        }
        self.missing.is_empty() && !self.too_long
    }

    fn finish(self) -> WholeBatch {
        let (known, requests) = (self.known, self.bodies.into_iter().flatten().collect());
        WholeBatch { known, requests }
    }
}

impl Whole {
    fn record(&self) -> Record {
        Record::Batch(self.batch.known.bytes.clone(), self.batch.bodies())
    }
}
