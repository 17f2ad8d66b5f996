//! Questions of clients: answers, their proofs, and tiles of the certified tree.

use std::collections::BTreeMap;

use byzantine_base::runtime::tasks::lock;
use byzantine_consensus::{Answer, Found, Remembered, RequestId, Sequence};
use byzantine_proof::tree::{consistency_path, inclusion_path};
use byzantine_proof::{Digest, Tile, TlogProof};
use redb::{ReadTransaction, ReadableTable as _};

use super::Ledger;
use super::Proved;
use super::Result;
use super::entry::{Body, StoredEntry, with_body};
use super::table::{ANSWERS, ENTRIES};
use super::tree::{TILE_HEIGHT, gather};

impl Ledger {
    /// Rule 12: what the log remembers of a request and of its key.
    pub fn find(&self, key: &Digest, id: &RequestId) -> Result<Found> {
        let mut tail = lock(&self.tail);
        Ok(Found {
            call: tail.index.call(&self.database.file(), key)?,
            refusal: tail.index.refusal(&self.database.file(), *id)?,
        })
    }

    /// Where the answer to a request is, if it is still remembered.
    pub fn remembered(&self, key: &Digest, id: RequestId) -> Result<Option<Remembered>> {
        Ok(self.find(key, &id)?.answer(id, self.time()))
    }

    /// The answer to the call under a key, if that is still remembered.
    pub fn answer_of_key(&self, key: &Digest) -> Result<Option<Proved>> {
        let call = lock(&self.tail).index.call(&self.database.file(), key)?;
        let call = call.filter(|call| call.until >= self.time());
        call.map_or(Ok(None), |call| self.proved(call))
    }

    /// A remembered answer with its proof; `None` where its body was dropped.
    pub fn proved(&self, leaf: Remembered) -> Result<Option<Proved>> {
        let read = self.read_through(leaf.sequence)?;
        let Some(body) = self.body(&read, leaf.sequence, leaf.index)? else {
            return Ok(None);
        };
        let entry = self.entry(&read, leaf.sequence)?;
        let settled = entry.answers.get(leaf.index as usize);
        let settled = settled.ok_or_else(|| self.damaged("a key refers to a missing response"))?;
        let answer = with_body(settled, body).answer;
        let proof = self.prove(&answer, entry.size_before + u64::from(leaf.index))?;
        Ok(proof.map(|proof| Proved { answer, proof }))
    }

    /// The answer at a leaf's place in a sequence; nothing but its leaf where bodies were dropped.
    pub fn answer_at(&self, sequence: Sequence, index: u32) -> Result<Option<Answer>> {
        if !self.has(sequence) {
            return Ok(None);
        }
        let read = self.read_through(sequence)?;
        let body = self.body(&read, sequence, index)?.unwrap_or_default();
        let answers = self.entry(&read, sequence)?.answers;
        Ok(answers
            .get(index as usize)
            .map(|it| with_body(it, body).answer))
    }

    /// The proof of an answer at `position` under the newest checkpoint; `None` while that does
    /// not cover it.
    pub fn prove(&self, answer: &Answer, position: u64) -> Result<Option<TlogProof>> {
        let newest = self.latest_checkpoint();
        let Some(newest) = newest.filter(|it| it.checkpoint().size > position) else {
            return Ok(None);
        };
        let text = |bytes: &[u8]| {
            let text = String::from_utf8(bytes.to_vec());
            text.map_err(|_| self.damaged("a response's leaf or field block is not text"))
        };
        Ok(Some(TlogProof {
            leaf: text(&answer.leaf)?,
            fields: text(&answer.fields)?,
            index: position,
            path: self.inclusion(position, newest.checkpoint().size)?,
            note: newest.note().clone(),
        }))
    }

    fn inclusion(&self, position: u64, size: u64) -> Result<Vec<Digest>> {
        let path = self.walk(|node| inclusion_path(position, size, node))?;
        path.ok_or_else(|| self.missing_node())
    }

    /// What `walk` makes of the whole tree, without writing the tail. The paths of new leaves lie in
    /// the tail altogether.
    fn walk<T>(
        &self,
        walk: impl Fn(&mut dyn FnMut(u8, u64) -> Option<Digest>) -> Option<T>,
    ) -> Result<Option<T>> {
        let tail = lock(&self.tail);
        if let Some(found) = walk(&mut |level, index| tail.nodes.get(&(level, index)).copied()) {
            return Ok(Some(found));
        }
        // Which nodes a path needs depends only on the sizes. The driver must not wait for the file.
        let mut needed = BTreeMap::<(u8, u64), Digest>::new();
        walk(&mut |level, index| {
            needed.extend(tail.nodes.get_key_value(&(level, index)));
            Some(Digest::from_bytes([0; 32]))
        });
        let read = self.database.begin_read()?;
        drop(tail);
        let recent = |level, index| needed.get(&(level, index)).copied();
        gather(&read, |stored| {
            walk(&mut |level, index| recent(level, index).or_else(|| stored(level, index)))
        })
    }

    /// The proof that the tree of `second` leaves continues that of `first`; `None` unless
    /// 0 < first ≤ second ≤ the certified size.
    ///
    /// # Errors
    /// [`LedgerError::Expired`](super::LedgerError::Expired) where the hashes were pruned.
    pub fn consistency(&self, first: u64, second: u64) -> Result<Option<Vec<Digest>>> {
        let newest = self.latest_checkpoint();
        let certified = newest.map_or(0, |newest| newest.checkpoint().size);
        if first == 0 || first > second || second > certified {
            return Ok(None);
        }
        let path = self.walk(|node| consistency_path(first, second, node))?;
        path.map(Some).ok_or_else(|| self.missing_hash(first))
    }

    /// The hashes of a tile behind one another; `None` where the certified tree has none.
    pub fn tile(&self, tile: Tile) -> Result<Option<Vec<u8>>> {
        let Some(checkpoint) = self.latest_checkpoint() else {
            return Ok(None);
        };
        let level = tile.level() * TILE_HEIGHT;
        let first = tile.index() << TILE_HEIGHT;
        let certified = checkpoint.checkpoint().size >> level;
        let end = first + u64::from(tile.width());
        if end > certified {
            return Ok(None);
        }
        let hashes = gather(&*self.read()?, |node| tile.content(node))?;
        hashes
            .map(Some)
            .ok_or_else(|| self.missing_hash(first << level))
    }

    /// The digest of what each sequence from `sequence` on holds, at most `limit`: equal on all
    /// correct replicas.
    pub fn entry_digests(
        &self,
        sequence: Sequence,
        limit: usize,
    ) -> Result<Vec<(Sequence, Digest)>> {
        let read = self.read()?;
        let entries = read.open_table(ENTRIES)?;
        let range = entries.range(sequence.0..)?;
        let digests = range.take(limit).map(|item| {
            let (sequence, bytes) = item?;
            Ok((Sequence(sequence.value()), Digest::of(bytes.value())))
        });
        digests.collect()
    }

    /// The entry of a sequence that the ledger has reached.
    pub fn stored_entry(&self, sequence: Sequence) -> Result<StoredEntry> {
        self.entry(&*self.read_through(sequence)?, sequence)
    }

    pub(super) fn has(&self, sequence: Sequence) -> bool {
        (Sequence(1)..=self.sequence()).contains(&sequence)
    }

    pub(super) fn entry(&self, read: &ReadTransaction, sequence: Sequence) -> Result<StoredEntry> {
        let table = read.open_table(ENTRIES)?;
        let bytes = table.get(sequence.0)?;
        self.stored(bytes.ok_or_else(|| self.missing_entry(sequence))?.value())
    }

    fn body(&self, read: &ReadTransaction, sequence: Sequence, index: u32) -> Result<Option<Body>> {
        let table = read.open_table(ANSWERS)?;
        let bytes = table.get((sequence.0, index))?;
        let what = "a response's body cannot be read";
        bytes.map(|it| self.decoded(it.value(), what)).transpose()
    }
}
