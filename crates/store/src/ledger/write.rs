//! Appending: to the tail at once, to the file for many sequences at a time.

use std::os::unix::fs::MetadataExt as _;
use std::sync::atomic::Ordering;

use byzantine_base::config::limits::TAIL_BYTES;
use byzantine_base::message::encode;
use byzantine_base::runtime::tasks::lock;
use byzantine_consensus::{Answer, Blob, Certified, LedgerState, Request, Settled, SettledAnswer};
use byzantine_proof::tree::{Node, leaf_hash};
use redb::{Durability, WriteTransaction};

use super::Ledger;
use super::entry::StoredEntry;
use super::rows::insert_ascending;
use super::table::{ANSWERS, BLOBS, CHECKPOINTS, ENTRIES, FACTS, FIRST_BODIES, NODES, REQUESTS};
use super::tail::Tail;
use super::{LedgerError, Result};

impl Ledger {
    /// Appends sequences that follow the last one. Readers see them at once; after a crash they may
    /// be gone.
    ///
    /// # Errors
    /// [`LedgerError::Gap`], or [`LedgerError::Damaged`] when a root is not that of the leaves;
    /// nothing is appended then.
    pub fn append(&self, certified: Certified) -> Result<()> {
        self.push(&mut lock(&self.tail), certified)
    }

    /// Appends sequences without bodies, so that nothing up to them can be replayed.
    pub fn append_bare(&self, certified: Certified) -> Result<()> {
        let mut tail = lock(&self.tail);
        self.push(&mut tail, certified)?;
        self.bodies
            .store(self.sequence().next().0, Ordering::Release);
        Ok(())
    }

    /// Writes the tail if it is long. The driver calls this once its clients are answered.
    pub fn shorten_tail(&self) -> Result<()> {
        if self.verdict.has_failed() {
            return Err(LedgerError::FailedCheck {
                path: self.path.clone(),
            });
        }
        let mut tail = lock(&self.tail);
        if tail.bytes < TAIL_BYTES {
            return Ok(());
        }
        self.flush(&mut tail)?;
        lock(&self.writeback).request();
        Ok(())
    }

    /// Returns once everything appended so far is on disk. Only then may the journal be renewed.
    pub fn make_durable(&self) -> Result<()> {
        let mut tail = lock(&self.tail);
        let mut write = self.database.begin_write()?;
        // Else the next start after a crash would walk the whole file.
        write.set_quick_repair(true);
        let allocated = self.allocated_bytes();
        self.commit(write, &mut tail)?;
        // The store cuts free pages off the end of its file, and the disk counts those from then on.
        self.use_spare(allocated.saturating_sub(self.allocated_bytes()));
        Ok(())
    }

    /// What the file takes on the disk.
    pub(super) fn allocated_bytes(&self) -> u64 {
        std::fs::metadata(&self.path).map_or(0, |it| it.blocks() * 512)
    }

    fn use_spare(&self, bytes: u64) {
        self.spare
            .store(self.spare().saturating_sub(bytes), Ordering::Relaxed);
    }

    /// Writes the tail without waiting for the disk.
    pub(super) fn flush(&self, tail: &mut Tail) -> Result<()> {
        let mut write = self.database.begin_write()?;
        write.set_durability(Durability::None)?;
        self.commit(write, tail)
    }

    /// Ends a transaction, with the tail in it.
    pub(super) fn commit(&self, write: WriteTransaction, tail: &mut Tail) -> Result<()> {
        let (now, (_, root)) = (self.time(), self.head());
        let indexed = tail.index.write(&write, self.sequence(), now, root)?;
        write_log(&write, tail)?;
        let apart = write_bodies(&write, &tail.sequences)?;
        if let Some(last) = tail.sequences.last() {
            self.count_usage(&write, last.sequence.0, tail.bytes as u64 + apart)?;
        }
        let first = self.first_bodies().0.to_be_bytes();
        write.open_table(FACTS)?.insert(FIRST_BODIES, &first[..])?;
        write.commit()?;
        self.use_spare(tail.committed(indexed) as u64);
        Ok(())
    }

    fn push(&self, tail: &mut Tail, certified: Certified) -> Result<()> {
        let before = self.tip();
        let nodes = self.new_nodes(&before, &certified)?;
        self.advance(certified.end());
        tail.push(certified, &before.frontier, &nodes);
        Ok(())
    }

    /// Checks that sequences continue the ledger, and returns what they add to its tree.
    fn new_nodes(&self, end: &LedgerState, certified: &Certified) -> Result<Vec<Node>> {
        let (mut tree, mut nodes) = (end.frontier.clone(), Vec::new());
        for (last, settled) in (end.sequence.0..).zip(&certified.sequences) {
            let found = settled.sequence.0;
            if found != last + 1 {
                return Err(LedgerError::Gap { last, found });
            }
            let answers = settled.answers.iter().map(|it| &it.answer.leaf);
            let leaves = answers.chain([&settled.batch_leaf]);
            nodes.extend(leaves.flat_map(|leaf| tree.append(leaf_hash(leaf))));
        }
        if tree.root() != certified.checkpoint.certificate.root {
            return Err(self.damaged("the certified root does not match its leaves"));
        }
        Ok(nodes)
    }
}

/// Writes what proofs stand on.
fn write_log(write: &WriteTransaction, tail: &Tail) -> Result<()> {
    let mut entries = write.open_table(ENTRIES)?;
    for settled in &tail.sequences {
        entries.insert(settled.sequence.0, &encode(&StoredEntry::of(settled))[..])?;
    }
    let nodes = tail.nodes.iter().map(|(at, hash)| (*at, hash.as_bytes()));
    insert_ascending(&mut write.open_table(NODES)?, nodes)?;
    let mut checkpoints = write.open_table(CHECKPOINTS)?;
    for certificate in &tail.certificates {
        checkpoints.insert(certificate.sequence.0, &encode(certificate)[..])?;
    }
    Ok(())
}

/// Returns the length of the large bodies, which lie beside the file.
fn write_bodies(write: &WriteTransaction, sequences: &[Settled]) -> Result<u64> {
    let mut apart = 0;
    let mut requests = write.open_table(REQUESTS)?;
    let mut answers = Vec::new();
    let mut blobs = write.open_table(BLOBS)?;
    for settled in sequences.iter().filter(|it| !it.requests.is_empty()) {
        let sequence = settled.sequence.0;
        requests.insert(sequence, &encode(&settled.requests)[..])?;
        for (index, SettledAnswer { answer, .. }) in (0..).zip(&settled.answers) {
            let body = encode(&(&answer.fields, &answer.content));
            answers.push(((sequence, index), body));
        }
        for blob in long_bodies(settled) {
            blobs.insert(blob.digest.as_bytes(), sequence)?;
            apart += blob.length;
        }
    }
    let answers = answers.iter().map(|(at, body)| (*at, &body[..]));
    insert_ascending(&mut write.open_table(ANSWERS)?, answers)?;
    Ok(apart)
}

/// What `Entry::blobs` returns, without hashing each request and parsing each leaf again.
fn long_bodies(settled: &Settled) -> impl Iterator<Item = Blob> {
    let requests = settled.requests.iter().filter_map(|it| Request::decode(it));
    let answers = settled.answers.iter().map(|it| &it.answer);
    let apart = answers.filter(|answer| answer.content.is_empty());
    let requests = requests.filter_map(|request| request.body.blob());
    requests.chain(apart.filter_map(Answer::blob))
}
