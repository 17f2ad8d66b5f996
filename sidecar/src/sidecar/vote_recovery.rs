//! What a replica remembers of its own votes, and how it notices that it has forgotten.
//!
//! A mark beside the keys says that this replica has voted. With the mark but without a journal
//! that goes on where the ledger ends, its votes are lost: voting again could contradict them,
//! so it abstains until the order has left behind all that it can have voted for.
//!
//! The mark names the configuration of that journal. Each configuration starts with a new one.

use std::fs;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use byzantine_base::error::SidecarError;
use byzantine_base::telemetry::status::ObservationKind;
use byzantine_base::telemetry::{Sighting, Telemetry};
use byzantine_consensus::limits::WINDOW;
use byzantine_consensus::{Abstention, Record, Sequence, View};
use byzantine_proof::ReplicaId;
use byzantine_store::blobs::BlobStore;
use byzantine_store::journal::{JournalLog, Opening};
use byzantine_store::ledger::Ledger;

/// Where a replica's memory lies.
pub(crate) struct Memory {
    /// The journal's directory.
    pub(crate) journal: PathBuf,
    /// The file that says that there was a journal.
    pub(crate) mark: PathBuf,
    /// Whose memory it is.
    pub(crate) replica: ReplicaId,
    /// n, which bounds a record.
    pub(crate) members: usize,
    /// What its records name.
    pub(crate) blobs: Arc<BlobStore>,
    /// The number of the configuration that it is in.
    pub(crate) configuration: u64,
    /// The last sequence before that configuration.
    pub(crate) start: Sequence,
    /// Whether it has a vote there.
    pub(crate) member: bool,
    /// Whether it is the only member there, so that an abstention could never end.
    pub(crate) alone: bool,
}

impl Memory {
    /// The journal and its records; a journal that only says so where memory is lost.
    pub(crate) fn open(
        &self,
        ledger: &Ledger,
        telemetry: &Telemetry,
    ) -> Result<(JournalLog, Vec<Record>), SidecarError> {
        let fsync = || telemetry.metrics().journal_fsync();
        // The ledger knows better than a mark that was restored from a backup.
        let marked = self
            .marked()?
            .max(Some(ledger.configuration()?).filter(|it| *it > 0));
        // Asked first: opening makes an empty journal, which after a crash would pass for a first one.
        let opening = if marked.is_some() && is_blank(&self.journal) {
            Opening::Lost("there is no journal, and this replica has voted before".to_owned())
        } else {
            JournalLog::open(
                &self.journal,
                self.members,
                Arc::clone(&self.blobs),
                fsync(),
            )?
        };
        let lost = match opening {
            Opening::Lost(damage) => damage,
            Opening::Read { log, records } => match gap(&records, ledger.sequence()) {
                None if marked.unwrap_or(0) < self.configuration => {
                    return self.begin_configuration(log, &records, ledger.sequence());
                }
                None => return self.mark().map(|()| (log, records)),
                // Dropping the journal gives its directory free.
                Some(gap) => gap,
            },
        };
        if self.alone {
            let (path, what) = (self.journal.clone(), lost);
            return Err(SidecarError::OnlyCopyLost { path, what });
        }
        self.tell(&lost, telemetry);
        let blobs = Arc::clone(&self.blobs);
        let started = JournalLog::start_over(&self.journal, self.members, blobs, fsync())?;
        self.mark().map(|()| started)
    }

    /// The configuration of the last journal. A mark without a number is from configuration 0.
    fn marked(&self) -> Result<Option<u64>, SidecarError> {
        let text = match fs::read_to_string(&self.mark) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
            read => read.map_err(|source| self.unusable(source))?,
        };
        let (found, known) = (text.trim().parse().unwrap_or(0), self.configuration);
        if found > known {
            return Err(SidecarError::MissingProofs { found, known });
        }
        Ok(Some(found))
    }

    /// Rule 39: replaces the journal of an earlier configuration atomically. The ledger has what it
    /// had certified.
    fn begin_configuration(
        &self,
        mut log: JournalLog,
        old: &[Record],
        ledger: Sequence,
    ) -> Result<(JournalLog, Vec<Record>), SidecarError> {
        let abstention = inherited_abstention(old, ledger, self.start);
        let records = Vec::from_iter(abstention.map(|it| Record::Abstaining(Some(it))));
        log.compact(&[&[Record::Base(ledger)], &records[..]].concat())?;
        self.mark().map(|()| (log, records))
    }

    fn mark(&self) -> Result<(), SidecarError> {
        if self.marked()? == Some(self.configuration) {
            return Ok(());
        }
        // Releases wrote an empty mark, and only for members.
        let released = self.configuration == 0 && self.member;
        let text = if released {
            String::new()
        } else {
            format!("{}\n", self.configuration)
        };
        byzantine_files::write_atomically(&self.mark, text.as_bytes())
            .map_err(|source| self.unusable(source))
    }

    fn unusable(&self, source: io::Error) -> SidecarError {
        let path = self.mark.clone();
        SidecarError::Mark { path, source }
    }

    fn tell(&self, lost: &str, telemetry: &Telemetry) {
        tracing::error!(
            lost,
            "this replica has lost the record of its votes: it abstains until the others \
             have passed them, and fetches what it lacks from them"
        );
        telemetry.observe(Sighting {
            kind: ObservationKind::DamagedJournal,
            replica: Some(self.replica.0),
            sequence: None,
            detail: format!(
                "replica {} lost its votes and abstains: {lost}",
                self.replica
            ),
            next_step: "wait until it votes again; unless you removed its files, check its \
                        disk. Corrupt files are kept beside the new ones",
        });
    }
}

/// Rule 39: how a replica begins the configuration after `start`. An abstention starts over: the keys
/// may be from a backup, and the lost votes may have been cast in this configuration.
///
/// It can have cosigned beyond `start` only if more than f replicas are faulty and have forked the log.
/// Cosignatures do not name the configuration, so cosigning those sequences again would convict it.
fn inherited_abstention(old: &[Record], ledger: Sequence, start: Sequence) -> Option<Abstention> {
    if ledger > start {
        let (sequence, view) = (ledger + WINDOW, View(0));
        return Some(Abstention::Until { sequence, view });
    }
    let last = old.iter().rfind(|it| matches!(it, Record::Abstaining(_)));
    let is_beyond = |it: &Record| matches!(it, Record::Attested(own) if own.sequence > start);
    let abstains = matches!(last, Some(Record::Abstaining(Some(_)))) || old.iter().any(is_beyond);
    abstains.then_some(Abstention::Unbounded)
}

/// Rule 30: what is missing between the ledger and a journal. Each start writes a base too, since
/// a crash may leave the ledger ahead of the journal.
fn gap(records: &[Record], ledger: Sequence) -> Option<String> {
    records.iter().find_map(|record| match record {
        Record::Base(begins) if *begins > ledger => Some(format!(
            "the journal begins after sequence {begins}, and the ledger ends at {ledger}"
        )),
        _ => None,
    })
}

/// Whether nothing was ever written there.
fn is_blank(journal: &Path) -> bool {
    let Ok(entries) = fs::read_dir(journal) else {
        return true;
    };
    let names = entries.flatten().map(|entry| entry.file_name());
    names.into_iter().all(|name| name == "lock")
}

#[cfg(test)]
mod tests {
    use byzantine_consensus::Attestation;
    use byzantine_proof::{Cosignature, Digest, Signature};

    use super::*;

    /// Two faulty replicas of four let replica X cosign sequence 16, and end the configuration at
    /// 15 with replica Y. If the members stay the same, so does the origin of X's next cosignature.
    #[test]
    fn a_replica_that_cosigned_beyond_the_end_of_its_configuration_abstains() {
        let begins = |attested, ledger| {
            let own = Record::Attested(Attestation {
                sequence: Sequence(attested),
                tree: (1, Digest::of(b"root")),
                cosignature: Cosignature::new(0, Signature::from_bytes([0; 64])),
            });
            inherited_abstention(&[own], Sequence(ledger), Sequence(15))
        };
        assert_eq!([begins(15, 14), begins(15, 15)], [None, None]);
        assert_eq!(begins(16, 14), Some(Abstention::Unbounded));
        let (sequence, view) = (Sequence(60) + WINDOW, View(0));
        assert_eq!(begins(61, 60), Some(Abstention::Until { sequence, view }));
    }

    #[test]
    fn a_journal_that_goes_on_from_the_ledger_is_whole() {
        let records = [Record::View(None)];
        assert_eq!(gap(&records, Sequence(0)), None);
        assert_eq!(gap(&[], Sequence(9)), None);
    }

    #[test]
    fn a_journal_that_begins_above_the_ledger_is_not() {
        let records = [0, 8].map(|sequence| Record::Base(Sequence(sequence)));
        assert_eq!(gap(&records, Sequence(8)), None);
        let told = gap(&records, Sequence(7)).unwrap();
        assert!(told.contains("begins after sequence 8"), "{told}");
    }

    #[test]
    fn what_was_written_once_is_not_blank() {
        let directory = tempfile::tempdir().unwrap();
        assert!(is_blank(&directory.path().join("journal")));
        fs::write(directory.path().join("lock"), "1").unwrap();
        assert!(is_blank(directory.path()));
        fs::write(directory.path().join("segment"), "").unwrap();
        assert!(!is_blank(directory.path()));
    }
}
