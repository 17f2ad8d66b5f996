//! Questions of an audit that turns two differing logs into evidence.

use byzantine_consensus::{CheckpointCertificate, Sequence};
use byzantine_proof::Digest;
use byzantine_proof::tree::Frontier;

use super::tail::edge;
use super::tree::gather;
use super::{Ledger, Result};

impl Ledger {
    /// The root of its first `size` leaves; `None` if it has fewer.
    ///
    /// # Errors
    /// [`LedgerError::Expired`](super::LedgerError::Expired) where the hashes were pruned.
    pub fn root_at(&self, size: u64) -> Result<Option<Digest>> {
        if size > self.head().0 {
            return Ok(None);
        }
        let hashes = gather(&*self.read()?, |node| {
            edge(size)
                .map(|(level, index)| node(level, index))
                .collect()
        })?;
        let hashes = hashes.ok_or_else(|| self.missing_hash(size))?;
        Ok(Frontier::from_parts(size, hashes).ok().map(|it| it.root()))
    }

    /// The first certificate at or after a sequence; `None` beyond the ledger's end.
    pub fn certificate_from(&self, sequence: Sequence) -> Result<Option<CheckpointCertificate>> {
        if !self.has(sequence) {
            return Ok(None);
        }
        let read = self.read()?;
        let certificate = self.covering(&read, sequence)?;
        self.checkpoint(&read, certificate).map(Some)
    }
}
