//! One stopped replica's ledger.

use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use byzantine_cli_base::files::paths::ReplicaDirectory;
use byzantine_cli_base::output::counted;
use byzantine_consensus::{Certificate, Sequence};
use byzantine_proof::tree::{leaf_hash, verify_consistency, verify_inclusion};
use byzantine_proof::{Chain, Checkpoint, Membership, ReplicaId};
use byzantine_store::ledger::{Kept, Ledger, LedgerError};
use serde_json::{Value, json};

use crate::error::{CliError, CommandError};

/// Sequences read at a time.
const STRIDE: usize = 256;

/// An open ledger and whose it is.
pub(super) struct Audited {
    pub(super) replica: usize,
    pub(super) ledger: Ledger,
}

impl Audited {
    /// Opens the ledger of a replica; `None` where it never had one.
    pub(super) fn open(
        directory: &Path,
        replica: usize,
        membership: &Arc<Membership>,
    ) -> Result<Option<Self>, CliError> {
        let place = ReplicaDirectory::of(directory, replica);
        let file = place.ledger().join("ledger.redb");
        if !file.exists() {
            return Ok(None);
        }
        byzantine_store::directory::check(&place.ledger())?;
        let id = ReplicaId(u8::try_from(replica).unwrap_or(u8::MAX));
        let ledger = match Ledger::open(&file, Arc::clone(membership), id) {
            Err(LedgerError::InUse { .. }) => {
                let directory = directory.to_owned();
                return Err(StillRunning { directory }.into());
            }
            opened => opened?,
        };
        Ok(Some(Self { replica, ledger }))
    }

    /// Checks every checkpoint's signatures, and that every answer is in the newest one's tree.
    /// Returns how many checkpoints there are.
    pub(super) fn check(&self, chain: &Chain, findings: &mut Vec<String>) -> Result<u64, CliError> {
        self.ledger.sign_by(chain);
        let anchor = self.ledger.anchor();
        let (mut from, mut position) = (anchor.sequence.next(), anchor.frontier.size());
        let (mut checked, mut last) = (0, None);
        if let Some(checkpoint) = &anchor.checkpoint {
            let membership = chain.at(anchor.sequence.0).membership();
            self.check_certificate(membership, &checkpoint.certificate, findings);
            checked += 1;
        }
        loop {
            let entries = self.ledger.kept(from, STRIDE)?;
            if entries.is_empty() {
                return Ok(checked);
            }
            for entry in &entries {
                let certificate = &entry.certificate;
                if last != Some(certificate.sequence) {
                    let membership = chain.at(certificate.sequence.0).membership();
                    self.check_certificate(membership, certificate, findings);
                    last = Some(certificate.sequence);
                    checked += 1;
                }
                self.check_answers(entry, position, findings)?;
                // Each sequence ends with its batch leaf.
                position += entry.answers.len() as u64 + 1;
            }
            from = Sequence(from.0 + entries.len() as u64);
        }
    }

    /// Checks that the ledger continues the tree with which each configuration ended.
    pub(super) fn check_reconfigurations(
        &self,
        chain: &Chain,
        findings: &mut Vec<String>,
    ) -> Result<(), CliError> {
        let (size, root) = self.ledger.head();
        let ends = chain.steps().iter().map(|it| it.proof().checkpoint());
        let reached = ends.take_while(|end| end.size <= size).enumerate();
        for (number, end) in reached.filter(|(_, end)| self.has_hashes_for(end.size)) {
            let path = self.ledger.consistency(end.size, size)?;
            if !path.is_some_and(|path| verify_consistency(end.size, end.root, size, root, &path)) {
                findings.push(format!(
                    "replica {}: the ledger does not contain the proved end of configuration \
                     {number}",
                    self.replica
                ));
            }
        }
        Ok(())
    }

    /// Whether it has not pruned the hashes that the tree of `size` leaves consists of.
    pub(super) fn has_hashes_for(&self, size: u64) -> bool {
        size.max(1) >= self.ledger.oldest_provable_size()
    }

    fn check_certificate(
        &self,
        membership: &Membership,
        certificate: &Certificate,
        findings: &mut Vec<String>,
    ) {
        let checkpoint = Checkpoint {
            origin: membership.origin().clone(),
            size: certificate.size,
            root: certificate.root,
        };
        let mut signers = std::collections::BTreeSet::new();
        for (id, cosignature) in &certificate.cosignatures {
            let member = membership.member(*id);
            if member
                .is_some_and(|member| cosignature.verify(&member.cosigner, &checkpoint).is_ok())
            {
                signers.insert(*id);
            }
        }
        let needed = membership.order_quorum().max(membership.reply_quorum());
        if signers.len() < needed {
            findings.push(format!(
                "replica {}: the checkpoint of sequence {} has {} valid signatures but needs \
                 {needed}",
                self.replica,
                certificate.sequence.0,
                signers.len()
            ));
        }
    }

    fn check_answers(
        &self,
        entry: &Kept,
        position: u64,
        findings: &mut Vec<String>,
    ) -> Result<(), CliError> {
        for (place, settled) in (position..).zip(&entry.answers) {
            let answer = &settled.answer;
            let included = self.ledger.prove(answer, place)?.is_some_and(|proof| {
                let (size, root) = (proof.note.checkpoint.size, proof.note.checkpoint.root);
                verify_inclusion(leaf_hash(&answer.leaf), place, size, &proof.path, root)
            });
            if !included {
                findings.push(format!(
                    "replica {}: the response at index {place} is not in the signed tree",
                    self.replica
                ));
            }
        }
        Ok(())
    }

    pub(super) fn summary(&self) -> Value {
        let (size, root) = self.ledger.head();
        let sequence = self.ledger.tip().sequence.0;
        json!({
            "replica": self.replica, "sequence": sequence, "leaves": size, "root": root.to_base64(),
            "horizon": self.ledger.horizon().0,
        })
    }
}

impl fmt::Display for Audited {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (size, root) = self.ledger.head();
        let sequence = self.ledger.tip().sequence.0;
        let from = match self.ledger.horizon().0 {
            0 => String::new(),
            horizon => format!("from sequence {} ", horizon + 1),
        };
        write!(
            formatter,
            "replica {}: {from}up to sequence {sequence}, {}, root {}",
            self.replica,
            counted(size, "leaf", "leaves"),
            root.to_base64()
        )
    }
}

#[derive(Debug, thiserror::Error)]
#[error("the service in {} is running\n  next: stop it first, or audit its public ledger \
         with `byz audit --replay URL`", .directory.display())]
struct StillRunning {
    directory: PathBuf,
}

impl CommandError for StillRunning {}
