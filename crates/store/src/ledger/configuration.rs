//! Where configurations end in the ledger, which continues through all of them.

use byzantine_base::error::SidecarError;
use byzantine_base::runtime::tasks::lock;
use byzantine_consensus::Ending;
use byzantine_proof::Chain;

use super::table::FACTS;
use super::{Ledger, Result};

/// The fact that names the newest configuration whose entries the ledger may have.
const CONFIGURATION: &str = "configuration";

impl Ledger {
    /// The RECONFIGURE with which the ledger ends, if that is after the sequence `start`.
    pub fn ending(&self, start: u64) -> Result<Option<Ending>> {
        let tip = self.tip();
        // An anchor is below the end of some member's ledger, so it ends no current configuration.
        let is_later = tip.sequence.0 > start.max(self.horizon().0);
        let Some(checkpoint) = tip.checkpoint.filter(|_| is_later) else {
            return Ok(None);
        };
        let entry = self.entry(&*self.read()?, tip.sequence)?;
        Ok(Ending::of(&entry.batch, &checkpoint))
    }

    /// Takes the configurations by which checkpoints are signed. A shorter chain than before is
    /// refused: the replica would vote in a configuration that has ended.
    pub fn follow(&self, chain: &Chain) -> std::result::Result<(), SidecarError> {
        let found = self.configuration()?;
        let known = chain.current().number();
        if found > known {
            return Err(SidecarError::MissingProofs { found, known });
        }
        self.sign_by(chain);
        Ok(())
    }

    /// Takes the configurations by which checkpoints are signed and calls get their times, and writes
    /// nothing.
    pub fn sign_by(&self, chain: &Chain) {
        *lock(&self.chain) = Some(chain.clone());
    }

    /// The newest configuration for which a journal was started beside this ledger.
    pub fn configuration(&self) -> Result<u64> {
        Ok(self.fact(&*self.read()?, CONFIGURATION)?.unwrap_or(0))
    }

    /// Records that durably, before anything is voted or appended in the configuration.
    pub fn record_configuration(&self, number: u64) -> Result<()> {
        if self.configuration()? == number {
            return Ok(());
        }
        let mut tail = lock(&self.tail);
        let mut write = self.database.begin_write()?;
        write.set_quick_repair(true);
        write
            .open_table(FACTS)?
            .insert(CONFIGURATION, &number.to_be_bytes()[..])?;
        self.commit(write, &mut tail)
    }
}
