//! Builds the ledger of a backup. Nothing enters it without a certificate.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use byzantine_behavior::Feature;
use byzantine_consensus::{
    Answer, Batch, Blob, Certified, CheckpointCertificate, Entries, Entry, Follower, LedgerState,
    Members, Sequence, request_id,
};
use byzantine_proof::{Chain, ReplicaId};
use byzantine_store::directory::LEDGER;
use byzantine_store::ledger::{Ledger, LedgerError, OldHashes};
use byzantine_store::ledger_copy::verifier;

use crate::backup::Result;
use crate::backup::error::{failed, invalid};
use crate::backup::rebuild::reconfigures;

/// The store's memory grows until a durable commit, so there is one after so many pieces.
const PIECES_BETWEEN_SYNCS: u64 = 256;

pub(super) struct Log<'a> {
    ledger: Ledger,
    chain: &'a Chain,
    members: Members,
    follower: Follower,
    blobs: PathBuf,
    /// Where the next piece must begin.
    next: Sequence,
    pieces: u64,
}

impl<'a> Log<'a> {
    pub(super) fn create(data: &Path, chain: &'a Chain, replica: ReplicaId) -> Result<Self> {
        let (blobs, first) = (data.join("blobs"), chain.at(0));
        fs::create_dir_all(&blobs).map_err(failed(&blobs))?;
        let members = Arc::new(first.membership().clone());
        let ledger = Ledger::open(&data.join(LEDGER), members, replica)?;
        ledger.sign_by(chain);
        if first.http().has(Feature::GroupedIndex) {
            ledger.defer_index()?;
        }
        Ok(Self {
            ledger,
            chain,
            members: Members::of(chain, verifier),
            follower: Follower::default(),
            blobs,
            next: Sequence(1),
            pieces: 0,
        })
    }

    /// The file of a large body.
    pub(super) fn body(&self, blob: &Blob) -> PathBuf {
        self.blobs.join(blob.digest.to_string())
    }

    pub(super) fn begin_at(&mut self, certificate: CheckpointCertificate) -> Result<()> {
        let anchor = LedgerState::proved(certificate, &self.members);
        let anchor = anchor.filter(|it| self.next == Sequence(1) && it.sequence >= self.next);
        let anchor = anchor.ok_or_else(|| invalid("its horizon is not certified"))?;
        (self.follower, self.next) = (Follower::new(&anchor), anchor.sequence.next());
        self.ledger.adopt(anchor)?;
        Ok(())
    }

    pub(super) fn take_hashes(&mut self, hashes: &OldHashes) -> Result<()> {
        if !self.ledger.fetches_hashes() || !self.ledger.take_hashes(hashes)? {
            return Err(invalid("its old hashes are not those of the log"));
        }
        self.count_piece()
    }

    pub(super) fn take(&mut self, piece: &Entries, is_whole: bool) -> Result<()> {
        let first = self.next;
        let wrong = |what| invalid(format!("the entries from sequence {first} on {what}"));
        let uncertified = || wrong("are not those that the members certified");
        if piece.first != first || piece.entries.is_empty() {
            return Err(wrong("are missing"));
        }
        let fits = |it| {
            if is_whole {
                self.is_whole(it)
            } else {
                is_bare(it)
            }
        };
        if !piece.entries.iter().all(fits) {
            return Err(wrong("do not have the bodies that they name"));
        }
        self.next = first + piece.entries.len() as u64;
        // A follower stops at the nearest certificate, and needs the rest of the piece again.
        while self.follower.next() < self.next {
            let from = self.follower.next();
            match self.follower.follow(piece.clone(), &self.members, |_| true) {
                Ok(Some(certified)) => self.append(certified)?,
                Ok(None) if self.follower.next() > from => {}
                _ => return Err(uncertified()),
            }
        }
        if !is_whole {
            self.ledger.set_first_bodies(self.next);
        }
        self.count_piece()
    }

    pub(super) fn finish(self, end: Sequence) -> Result<Ledger> {
        if self.ledger.sequence() != end || self.next != end.next() {
            return Err(invalid(format!("its log does not end at sequence {end}")));
        }
        if self.ledger.fetches_hashes() {
            self.ledger.stop_fetching_hashes()?;
        }
        self.ledger.make_durable()?;
        Ok(self.ledger)
    }

    fn append(&self, certified: Certified) -> Result<()> {
        for settled in &certified.sequences {
            let (sequence, step) = (settled.sequence, self.chain.end_of(settled.sequence.0));
            let step = step.filter(|it| it.sequence() == sequence.0);
            let fits = match step.map(|it| it.proof().checkpoint()) {
                Some(proved) => (proved.size, proved.root) == (settled.size, settled.root),
                None => !reconfigures(&settled.batch),
            };
            if !fits {
                let why = format!("its reconfiguration proofs differ from sequence {sequence}");
                return Err(invalid(why));
            }
        }
        match self.ledger.append(certified) {
            Err(LedgerError::Gap { .. } | LedgerError::Damaged { .. }) => {
                Err(invalid("its entries are not of one log"))
            }
            appended => Ok(appended.and_then(|()| self.ledger.shorten_tail())?),
        }
    }

    fn count_piece(&mut self) -> Result<()> {
        self.pieces += 1;
        if self.pieces.is_multiple_of(PIECES_BETWEEN_SYNCS) {
            self.ledger.make_durable()?;
        }
        Ok(())
    }

    /// A follower checks the batch and the leaves, which name the bodies by their digests.
    fn is_whole(&self, entry: &Entry) -> bool {
        let ids = entry.requests.iter().map(|it| request_id(it));
        let has = |it: &Blob| fs::metadata(self.body(it)).is_ok_and(|file| file.len() == it.length);
        Batch::decode(&entry.batch).is_some_and(|it| ids.eq(it.requests().iter().copied()))
            && entry.answers.iter().all(Answer::is_consistent)
            && entry.blobs().iter().all(has)
    }
}

fn is_bare(entry: &Entry) -> bool {
    let mut answers = entry.answers.iter();
    entry.requests.is_empty() && answers.all(|it| it.fields.is_empty() && it.content.is_empty())
}
