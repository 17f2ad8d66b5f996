//! The evidence files in a replica's data directory. Consensus does not depend on them, so a file
//! that cannot be read or written is logged, and never stops the replica.

use std::fs::{self, File};
use std::io::{self, ErrorKind, Read as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use byzantine_base::config::limits::EVIDENCE_FILES;
use byzantine_base::telemetry::Telemetry;
use byzantine_evidence::{Evidence, MAX_EVIDENCE_BYTES, Statement, Trust};
use byzantine_proof::Chain;

const DIRECTORY: &str = "evidence";

/// Keeps the evidence that a replica finds in one configuration.
pub struct EvidenceStore {
    directory: PathBuf,
    chain: Chain,
    telemetry: Arc<Telemetry>,
}

impl EvidenceStore {
    /// Verifies the stored files, and publishes whom they convict in the newest configuration.
    pub fn open(data: &Path, chain: Chain, telemetry: Arc<Telemetry>) -> Self {
        let store = Self {
            directory: data.join(DIRECTORY),
            chain,
            telemetry,
        };
        let paths = store.paths().unwrap_or_else(|error| {
            tracing::warn!(%error, "cannot list the stored evidence files");
            Vec::new()
        });
        if !paths.is_empty() {
            let trust = Trust::of_chain(&store.chain);
            for path in paths {
                if let Err(error) = read(&path).and_then(|it| store.publish(&it, &trust)) {
                    tracing::warn!(%error, path = %path.display(), "ignoring an evidence file");
                }
            }
        }
        store.follow();
        store
    }

    /// Stores and publishes two conflicting statements, unless their signer's key is convicted already.
    pub fn keep(&self, statements: [Statement; 2]) {
        let current = self.chain.current();
        let evidence = Evidence::double_vote(current, statements);
        let names = self.publish(&evidence, &Trust::new(current.membership().clone()));
        let written = names.and_then(|names| {
            let write = |name: &String| self.write(name, &evidence);
            names.iter().try_for_each(write)
        });
        if let Err(error) = written {
            tracing::error!(
                %error,
                "cannot store an evidence file; download it from this gateway before it restarts"
            );
        }
        self.follow();
    }

    fn follow(&self) {
        let membership = self.chain.current().membership();
        self.telemetry.follow_convictions(membership);
    }

    /// Returns the names under which it is new.
    fn publish(&self, evidence: &Evidence, trust: &Trust) -> io::Result<Vec<String>> {
        let verdict = evidence.verify(trust).map_err(io::Error::other)?;
        let names = self.telemetry.convict(&verdict, &evidence.to_text());
        for name in &names {
            tracing::warn!(evidence = name, "convicted: {verdict}");
        }
        Ok(names)
    }

    fn write(&self, name: &str, evidence: &Evidence) -> io::Result<()> {
        fs::create_dir_all(&self.directory)?;
        byzantine_files::sync_parent(&self.directory)?;
        byzantine_files::write_atomically(&self.directory.join(name), evidence.to_text().as_bytes())
    }

    fn paths(&self) -> io::Result<Vec<PathBuf>> {
        let entries = match fs::read_dir(&self.directory) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Vec::new()),
            entries => entries?,
        };
        let is_evidence =
            |it: &PathBuf| it.extension() == Some("evidence".as_ref()) && it.is_file();
        let paths = entries.flatten().map(|it| it.path()).filter(is_evidence);
        let mut paths: Vec<_> = paths.take(EVIDENCE_FILES).collect();
        paths.sort();
        Ok(paths)
    }
}

fn read(path: &Path) -> io::Result<Evidence> {
    let (mut bytes, limit) = (Vec::new(), MAX_EVIDENCE_BYTES as u64 + 1);
    File::open(path)?.take(limit).read_to_end(&mut bytes)?;
    Evidence::parse(&bytes).map_err(io::Error::other)
}

#[cfg(test)]
mod tests {
    use byzantine_consensus::{Keys, Members, Sequence, View, Vote};
    use byzantine_proof::{Digest, Member, Membership, ReplicaId, SecretKey, ServiceName};

    use super::*;

    fn key(replica: u8, kind: u8) -> SecretKey {
        SecretKey::from_seed(&[3 * replica + kind; 32])
    }

    fn chain() -> Chain {
        let member = |id| Member {
            id: ReplicaId(id),
            vote: key(id, 1).public_key(),
            cosigner: key(id, 2).public_key(),
            link: key(id, 3).public_key(),
        };
        let name = ServiceName::new("echo", "local", "test.example").unwrap();
        let membership = Membership::new(name, 0, 1, 3, (0..4).map(member).collect());
        let http = byzantine_test_support::http_settings();
        Chain::new(membership.unwrap(), http)
    }

    /// Two votes in the name of a replica, signed with the key of another or the same.
    fn votes(name: u8, signer: u8, sequence: u64) -> [Statement; 2] {
        let membership = chain().current().membership().clone();
        let keys = Keys::new(membership.clone(), key(signer, 1), key(signer, 2));
        let members = Members::new(&membership, Arc::new(keys));
        [b"a", b"b"].map(|batch| {
            let vote = Vote {
                view: View(0),
                sequence: Sequence(sequence),
                digest: Digest::of(batch),
            };
            Statement::Vote(members.sign(ReplicaId(name), vote))
        })
    }

    fn open(data: &Path) -> EvidenceStore {
        let telemetry = Telemetry::new(chain().current().membership()).unwrap();
        EvidenceStore::open(data, chain(), Arc::new(telemetry))
    }

    fn findings(store: &EvidenceStore) -> Vec<String> {
        let all = store.telemetry.evidence().into_iter();
        all.map(|it| it.finding).collect()
    }

    const FIRST: [&str; 1] = ["replica 2 signed two batches for view 0, sequence 7"];

    #[test]
    fn the_first_file_against_a_key_is_kept_across_restarts() {
        let data = tempfile::tempdir().unwrap();
        assert!(findings(&open(data.path())).is_empty());
        assert!(!data.path().join(DIRECTORY).exists());
        for sequence in [7, 8] {
            let store = open(data.path());
            store.keep(votes(2, 2, sequence));
            assert_eq!(findings(&store), FIRST);
        }
        assert_eq!(findings(&open(data.path())), FIRST);
    }

    #[test]
    fn stored_files_that_prove_nothing_are_ignored() {
        let data = tempfile::tempdir().unwrap();
        open(data.path()).keep(votes(2, 2, 7));
        let forged = Evidence::double_vote(chain().current(), votes(1, 2, 7)).to_text();
        let long = "x".repeat(2 * MAX_EVIDENCE_BYTES);
        for (name, text) in [
            ("forged", &forged[..]),
            ("cut", &forged[..99]),
            ("long", &long),
        ] {
            let path = data.path().join(DIRECTORY).join(name);
            fs::write(path.with_extension("evidence"), text).unwrap();
        }
        assert_eq!(findings(&open(data.path())), FIRST);
    }

    #[test]
    fn evidence_that_cannot_be_stored_is_still_served() {
        let data = tempfile::tempdir().unwrap();
        fs::write(data.path().join(DIRECTORY), "not a directory").unwrap();
        let store = open(data.path());
        store.keep(votes(2, 2, 7));
        assert_eq!(findings(&store), FIRST);
        let file = store.telemetry.evidence_file("replica-2-epoch-0.evidence");
        assert!(Evidence::parse(file.unwrap().as_bytes()).is_ok());
    }
}
