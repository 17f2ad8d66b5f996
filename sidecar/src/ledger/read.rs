//! Questions of clients: answers, their proofs, and tiles of the certified tree.

use byzantine_consensus::{Answer, RequestId, Sequence, SettledAnswer};
use byzantine_proof::tree::{consistency_path, inclusion_path};
use byzantine_proof::{Digest, SignedCheckpoint, Tile, TlogProof};
use redb::{ReadTransaction, ReadableDatabase as _};

use super::Ledger;
use super::entry::{Bodies, Body, StoredEntry};
use super::error::Result;
use super::table::{ANSWERS, ENTRIES, KEYS, NODES, REQUESTS, StoredKey};
use crate::submission::Certified;

/// Tree levels in a tile (C2SP tlog-tiles).
const TILE_HEIGHT: u8 = 8;

impl Ledger {
    /// The certified answer to a request, if its key is remembered.
    pub fn answer_of_request(
        &self,
        key_hash: &Digest,
        request_id: RequestId,
    ) -> Result<Option<Certified>> {
        let read = self.database.begin_read()?;
        match self.stored_key(&read, key_hash, request_id)? {
            Some(stored) => self.certified(&read, stored),
            None => Ok(None),
        }
    }

    /// Whether [`Ledger::answer_of_request`] has an answer; for little work.
    pub fn is_answered(&self, key_hash: &Digest, request_id: RequestId) -> Result<bool> {
        let read = self.database.begin_read()?;
        let stored = self.stored_key(&read, key_hash, request_id)?;
        Ok(stored.is_some())
    }

    /// Where a request was answered, if its key is remembered and the answer kept. A replica that
    /// followed without bodies may remember keys that the others forgot.
    fn stored_key(
        &self,
        read: &ReadTransaction,
        key_hash: &Digest,
        request_id: RequestId,
    ) -> Result<Option<StoredKey>> {
        let keys = read.open_table(KEYS)?;
        let name = (*key_hash.as_bytes(), *request_id.0.as_bytes());
        let stored = keys.get(name)?;
        let stored = stored.and_then(|bytes| borsh::from_slice(bytes.value()).ok());
        Ok(stored.filter(|stored| self.is_kept(stored)))
    }

    fn is_kept(&self, stored: &StoredKey) -> bool {
        stored.expires >= self.tip().time.0 && stored.sequence >= self.first_bodies().0
    }

    /// The certified answer to the request that used a key first, if the key is remembered.
    pub fn answer_of_key(&self, key_hash: &Digest) -> Result<Option<Certified>> {
        let read = self.database.begin_read()?;
        let keys = read.open_table(KEYS)?;
        let key = *key_hash.as_bytes();
        for item in keys.range((key, [0; 32])..=(key, [0xff; 32]))? {
            let stored = borsh::from_slice::<StoredKey>(item?.1.value()).ok();
            if let Some(first) = stored.filter(|stored| self.is_kept(stored)) {
                return self.certified(&read, first);
            }
        }
        Ok(None)
    }

    /// The settled answer at a leaf's place in a sequence, certified or not; nothing but its leaf
    /// where the bodies were dropped.
    pub fn answer_at(&self, sequence: Sequence, index: u32) -> Result<Option<Answer>> {
        let read = self.database.begin_read()?;
        let entry = self.entry(&read, sequence.0)?;
        let place = usize::try_from(index).ok();
        let Some((entry, place)) = entry.zip(place) else {
            return Ok(None);
        };
        let whole = match self.body(&read, (sequence.0, index))? {
            Some(body) => entry.whole_answer(place, &body),
            None => entry.answers.get(place).cloned(),
        };
        Ok(whole.map(|settled| settled.answer))
    }

    /// What a leaf names by digest; `None` where it was dropped.
    fn body(&self, read: &ReadTransaction, place: (u64, u32)) -> Result<Option<Body>> {
        let answers = read.open_table(ANSWERS)?;
        let Some(bytes) = answers.get(place)? else {
            return Ok(None);
        };
        let body = self.decoded(bytes.value(), "an answer's body cannot be read");
        body.map(Some)
    }

    /// The bodies of a sequence; `None` where it has none, or none any more.
    pub(super) fn bodies(&self, read: &ReadTransaction, sequence: u64) -> Result<Option<Bodies>> {
        let what = "bodies cannot be read";
        let requests = read.open_table(REQUESTS)?;
        let Some(bytes) = requests.get(sequence)? else {
            return Ok(None);
        };
        let requests = self.decoded(bytes.value(), what)?;
        let table = read.open_table(ANSWERS)?;
        let range = (sequence, 0)..=(sequence, u32::MAX);
        let mut answers = Vec::new();
        for item in table.range(range)? {
            answers.push(self.decoded(item?.1.value(), what)?);
        }
        Ok(Some(Bodies { requests, answers }))
    }

    pub(super) fn whole(&self, entry: &StoredEntry, bodies: &Bodies) -> Result<Vec<SettledAnswer>> {
        let whole = entry.whole(bodies);
        whole.ok_or_else(|| self.damaged("bodies are not those of their entry"))
    }

    /// The proof of an answer at `position` under the newest checkpoint; `None` while that does
    /// not cover it.
    pub fn prove(&self, answer: &Answer, position: u64) -> Result<Option<TlogProof>> {
        let read = self.database.begin_read()?;
        self.proof(&read, answer, position)
    }

    /// The proof that the tree of `second` leaves continues that of `first`; `None` unless
    /// 0 < first ≤ second ≤ the certified size.
    pub fn consistency(&self, first: u64, second: u64) -> Result<Option<Vec<Digest>>> {
        let newest = self.latest_checkpoint();
        let certified = newest.map_or(0, |newest| newest.checkpoint().size);
        if first == 0 || first > second || second > certified {
            return Ok(None);
        }
        let read = self.database.begin_read()?;
        let path = self.path(&read, |node| consistency_path(first, second, node));
        path.map(Some)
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
        let read = self.database.begin_read()?;
        let nodes = read.open_table(NODES)?;
        let mut hashes = Vec::with_capacity(usize::from(tile.width()) * 32);
        for item in nodes.range((level, first)..(level, end))? {
            hashes.extend(item?.1.value());
        }
        Ok(Some(hashes))
    }

    /// The digest of what each sequence from `sequence` on holds, at most `limit`: equal on all
    /// correct replicas.
    pub fn entry_digests(
        &self,
        sequence: Sequence,
        limit: usize,
    ) -> Result<Vec<(Sequence, Digest)>> {
        let read = self.database.begin_read()?;
        let entries = read.open_table(ENTRIES)?;
        let range = entries.range(sequence.0..)?;
        let digests = range.take(limit).map(|item| {
            let (sequence, bytes) = item?;
            Ok((Sequence(sequence.value()), Digest::of(bytes.value())))
        });
        digests.collect()
    }

    pub(super) fn entry(
        &self,
        read: &ReadTransaction,
        sequence: u64,
    ) -> Result<Option<StoredEntry>> {
        let entries = read.open_table(ENTRIES)?;
        let Some(bytes) = entries.get(sequence)? else {
            return Ok(None);
        };
        self.stored(bytes.value()).map(Some)
    }

    fn certified(&self, read: &ReadTransaction, stored: StoredKey) -> Result<Option<Certified>> {
        let Some(entry) = self.entry(read, stored.sequence)? else {
            return Ok(None);
        };
        let missing = || self.damaged("an answered key names no answer");
        let place = usize::try_from(stored.index).map_err(|_| missing())?;
        let Some(body) = self.body(read, (stored.sequence, stored.index))? else {
            return Ok(None);
        };
        let settled = entry.whole_answer(place, &body).ok_or_else(missing)?;
        let answer = settled.answer;
        let position = entry.size_before + u64::from(stored.index);
        let proof = self.proof(read, &answer, position)?;
        Ok(proof.map(|proof| Certified {
            answer,
            position,
            proof,
        }))
    }

    fn proof(
        &self,
        read: &ReadTransaction,
        answer: &Answer,
        position: u64,
    ) -> Result<Option<TlogProof>> {
        let checkpoint = self.latest_checkpoint();
        let covers = |checkpoint: &SignedCheckpoint| checkpoint.checkpoint().size > position;
        let Some(checkpoint) = checkpoint.filter(|checkpoint| covers(checkpoint)) else {
            return Ok(None);
        };
        let size = checkpoint.checkpoint().size;
        let path = self.path(read, |node| inclusion_path(position, size, node))?;
        let ascii = |bytes: &[u8]| String::from_utf8(bytes.to_vec());
        let texts = (ascii(&answer.leaf), ascii(&answer.fields));
        let (Ok(leaf), Ok(fields)) = texts else {
            return Err(self.damaged("an answer's leaf or field block is no text"));
        };
        Ok(Some(TlogProof {
            leaf,
            fields,
            index: position,
            path,
            note: checkpoint.note().clone(),
        }))
    }

    fn path(
        &self,
        read: &ReadTransaction,
        walk: impl FnOnce(&mut dyn FnMut(u8, u64) -> Option<Digest>) -> Option<Vec<Digest>>,
    ) -> Result<Vec<Digest>> {
        let nodes = read.open_table(NODES)?;
        let mut failed = None;
        let path = walk(&mut |level, index| match nodes.get((level, index)) {
            Ok(node) => node.map(|hash| Digest::from_bytes(hash.value())),
            Err(error) => {
                failed = Some(error.into());
                None
            }
        });
        match (path, failed) {
            (Some(path), _) => Ok(path),
            (None, Some(error)) => Err(error),
            (None, None) => Err(self.damaged("a node of its tree is missing")),
        }
    }
}
