//! Questions of an audit that turns two differing logs into evidence.

use byzantine_consensus::{CheckpointCertificate, Sequence};
use byzantine_proof::Digest;
use byzantine_proof::tree::Frontier;

use super::{Ledger, Result};

impl Ledger {
    /// The root of its first `size` leaves; `None` if it has fewer.
    pub fn root_at(&self, size: u64) -> Result<Option<Digest>> {
        if size > self.head().0 {
            return Ok(None);
        }
        let levels = (0..64_u8).rev();
        let levels = levels.filter(|level| (size >> level) & 1 == 1);
        let hashes = self.hashes(&self.read()?, |node| {
            levels.map(|it| node(it, (size >> it) - 1)).collect()
        })?;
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
