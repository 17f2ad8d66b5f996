//! The tables. Integers are their own keys, so a range of a table is a range of sequences.

use redb::TableDefinition;

/// Facts about the ledger as a whole, by name.
pub(super) const FACTS: TableDefinition<'_, &str, &[u8]> = TableDefinition::new("facts");

/// The fact that names the format.
pub(super) const FORMAT_FACT: &str = "format";

/// The format of a ledger whose index tables have every row.
pub(super) const FORMAT: &str = "byzantine-ledger/7";

/// The format of a ledger whose index tables lack the newest rows. It adds the fact [`INDEXED`].
pub(super) const DEFERRED_FORMAT: &str = "byzantine-ledger/8";

/// The format of a deferred ledger that has a horizon. It adds the fact [`START`] and [`LEAVES`].
pub(super) const BOUNDED_FORMAT: &str = "byzantine-ledger/9";

/// The fact that says where the ledger begins.
pub(super) const START: &str = "start";

/// For each first byte of a name, the sequence up to which the index tables have its rows.
pub(super) const INDEXED: &str = "indexed";

/// The fact that names the first sequence whose bodies are kept.
pub(super) const FIRST_BODIES: &str = "first-bodies";

/// The fact that names the pause of the last purge that was completed with this ledger.
pub(super) const PURGED: &str = "purged";

/// Sequence → [`StoredEntry`](super::entry::StoredEntry), equal on all correct replicas.
pub(super) const ENTRIES: TableDefinition<'_, u64, &[u8]> = TableDefinition::new("entries");

/// Sequence → its requests in the batch's order, as long as somebody may need them.
pub(super) const REQUESTS: TableDefinition<'_, u64, &[u8]> = TableDefinition::new("requests");

/// (sequence, index) → what the leaf names by digest, as long. Apart, since who asks for one answer
/// must not cost the reading of 256.
pub(super) const ANSWERS: TableDefinition<'_, (u64, u32), &[u8]> = TableDefinition::new("answers");

/// Digest of a long body → the last sequence that names it.
pub(super) const BLOBS: TableDefinition<'_, Hash, u64> = TableDefinition::new("blobs");

/// Sequence → the [`Certificate`](byzantine_consensus::Certificate) over the tree at its end. Below
/// the first bodies about one a window is kept.
pub(super) const CHECKPOINTS: TableDefinition<'_, u64, &[u8]> = TableDefinition::new("checkpoints");

/// (level, index) → hash of a complete node of the tree.
pub(super) const NODES: TableDefinition<'_, (u8, u64), Hash> = TableDefinition::new("nodes");

/// n → the hashes of the 127 leaves from 128 n on, below the horizon.
pub(super) const LEAVES: TableDefinition<'_, u64, &[u8]> = TableDefinition::new("leaves");

/// Sequence → about how many bytes a bounded ledger has appended up to it. Any row may be missing.
pub(super) const USAGE: TableDefinition<'_, u64, u64> = TableDefinition::new("usage");

/// Key hash → the newest call under that key.
pub(super) const CALLS: IndexTable = TableDefinition::new("calls");

/// Request id → the newest 408 or 422 that the request got.
pub(super) const REFUSALS: IndexTable = TableDefinition::new("refusals");

pub(super) type IndexTable = TableDefinition<'static, Hash, Row>;

pub(super) type Hash = &'static [u8; 32];

/// Request id, sequence, index, and the last agreed time at which the leaf is remembered.
pub(super) type Row = (Hash, u64, u32, u64);
