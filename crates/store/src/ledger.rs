//! The ledger: every certified sequence, the tree over its leaves, and its certificates.
//!
//! The driver appends, to a tail in memory. That goes into the file when it is long, or when a
//! reader needs the file; it is durable when the journal is renewed, which has it until then.
//! The file names its origin and replica, and nothing foreign or damaged is opened. Bodies that
//! nobody needs any more are dropped, and their pages used again. Entries and tree stay, unless the
//! ledger is bounded: then it begins above a horizon, and keeps only hashes of what lies below.
//!
//! A ledger that indexes keys in groups has the format `byzantine-ledger/8`. A sidecar converts
//! format 7 at its start, in one small transaction, except in a service of behavior version 1,
//! which can thus return to an earlier release. The transaction that first gives a ledger a horizon
//! sets `byzantine-ledger/9`, so a service that keeps its history never has that format.
//!
//! Old hashes stay in the ledger's file, 127 to a page, so that pruning is one transaction and
//! works on a full disk. They get an eighth of the volume: half for entries, an eighth for hashes
//! and up to an eighth that must stay free leave a quarter for snapshots and partly filled pages.

mod backup;
mod bound;
mod calls;
mod configuration;
mod deferral;
mod entry;
mod forks;
mod frozen;
mod history;
mod horizon;
mod index;
mod integrity;
mod old_hashes;
mod open;
mod prune;
mod read;
mod rewrite;
mod rows;
mod salvage;
mod serve;
mod start;
mod store;
mod table;
mod tail;
mod tree;
mod write;
mod writeback;

use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, OnceLock};

pub use backup::Hold;
use borsh::BorshDeserialize;
pub use byzantine_base::error::LedgerError;
use byzantine_base::runtime::tasks::lock;
pub use byzantine_consensus::Sequence;
use byzantine_consensus::{Certificate, LedgerState, UnixMillis};
use byzantine_proof::{Chain, Checkpoint, Digest, Membership, SignedCheckpoint};
pub(crate) use entry::StoredEntry;
pub use history::call_range;
pub use history::{CallRange, History, Proved};
pub use horizon::PrunedEntries;
pub use old_hashes::OldHashes;
pub use prune::Dispensable;
pub use rewrite::{LedgerRewrite, ReplacedFile};
pub use serve::Kept;
pub use serve::reconfigures;
use store::{Reading, Store};
use tail::Tail;

type Result<T> = std::result::Result<T, LedgerError>;

/// An open ledger.
pub struct Ledger {
    path: PathBuf,
    /// Before the database, so that the tables which it holds open are closed first.
    tail: Mutex<Tail>,
    database: Store,
    verdict: integrity::Verdict,
    writeback: Mutex<writeback::Writeback>,
    /// The members of epoch 0.
    membership: Arc<Membership>,
    /// The later ones, once it has been told of them.
    chain: Mutex<Option<Chain>>,
    /// The first sequence whose bodies are kept.
    bodies: AtomicU64,
    /// Bytes of its file that what was dropped has left, to be written again.
    spare: AtomicU64,
    start: Mutex<start::Start>,
    bound: Mutex<bound::Bound>,
    /// Locked during a step of pruning.
    held: Mutex<Option<backup::Held>>,
    /// Whether a purge is copying the file. It is set under the lock of `held`.
    is_rewriting: Arc<AtomicBool>,
    end: Mutex<End>,
}

/// Where the ledger ends. It has a lock of its own, so that its readers never wait for a write.
#[derive(Default)]
struct End {
    state: LedgerState,
    /// Made when a client needs it, since that takes a signature.
    signed: OnceLock<Option<Arc<SignedCheckpoint>>>,
}

impl Ledger {
    /// The end of the ledger.
    pub fn tip(&self) -> LedgerState {
        lock(&self.end).state.clone()
    }

    /// Its last sequence.
    pub fn sequence(&self) -> Sequence {
        lock(&self.end).state.sequence
    }

    /// The agreed time of that sequence.
    pub fn time(&self) -> UnixMillis {
        lock(&self.end).state.time
    }

    /// Leaves and their root.
    pub fn head(&self) -> (u64, Digest) {
        let tree = &lock(&self.end).state.frontier;
        (tree.size(), tree.root())
    }

    /// The newest certified checkpoint, with exactly k cosignatures.
    pub fn latest_checkpoint(&self) -> Option<Arc<SignedCheckpoint>> {
        let end = lock(&self.end);
        let certificate = &end.state.checkpoint.as_ref()?.certificate;
        end.signed.get_or_init(|| self.sign(certificate)).clone()
    }

    /// The first sequence whose bodies are kept; nothing before it can be replayed.
    pub fn first_bodies(&self) -> Sequence {
        Sequence(self.bodies.load(Ordering::Acquire))
    }

    /// About how many bytes of the file can be written again. None are counted that were free when
    /// it was opened.
    pub fn spare(&self) -> u64 {
        self.spare.load(Ordering::Relaxed)
    }

    fn advance(&self, state: LedgerState) {
        let signed = OnceLock::new();
        *lock(&self.end) = End { state, signed };
    }

    /// The file, with all that was appended so far.
    fn read(&self) -> Result<Reading> {
        self.read_through(Sequence(u64::MAX))
    }

    /// The file, with all that was appended up to `last`.
    fn read_through(&self, last: Sequence) -> Result<Reading> {
        let mut tail = lock(&self.tail);
        if tail
            .sequences
            .first()
            .is_some_and(|first| first.sequence <= last)
        {
            self.flush(&mut tail)?;
        }
        self.database.begin_read()
    }

    /// The certificate as clients see it. The core has checked it, so that it has k valid ones.
    fn sign(&self, certificate: &Certificate) -> Option<Arc<SignedCheckpoint>> {
        let chain = lock(&self.chain);
        let ordering = chain
            .as_ref()
            .map(|it| it.at(certificate.sequence.0).membership());
        let membership = ordering.unwrap_or(&self.membership);
        let checkpoint = Checkpoint {
            origin: membership.origin().clone(),
            size: certificate.size,
            root: certificate.root,
        };
        let cosignatures = &certificate.cosignatures;
        let signed = SignedCheckpoint::of_checked(membership, checkpoint, cosignatures);
        signed.ok().map(Arc::new)
    }

    fn stored(&self, bytes: &[u8]) -> Result<StoredEntry> {
        self.decoded(bytes, "an entry cannot be read")
    }

    fn decoded<T: BorshDeserialize>(&self, bytes: &[u8], what: &'static str) -> Result<T> {
        borsh::from_slice(bytes).map_err(|_| self.damaged(what))
    }

    fn damaged(&self, what: &'static str) -> LedgerError {
        let path = self.path.clone();
        LedgerError::Damaged { path, what }
    }
}
