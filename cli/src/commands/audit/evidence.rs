//! Turns logs that differ into evidence files.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use byzantine_cli_base::files;
use byzantine_evidence::{DoubleCertificate, Evidence, Fork, Trust};
use byzantine_proof::{Chain, Digest, SignedNote};
use clap::Args;

use super::Audited;
use crate::error::CliError;

/// More than a checkpoint with sixteen signatures.
const MAX_NOTE_BYTES: u64 = 16 * 1024;

/// The arguments of `byz audit` that concern evidence.
#[derive(Debug, Args)]
pub(super) struct EvidenceOptions {
    /// A client's checkpoint file, which the ledgers must extend; may be repeated
    #[arg(long, value_name = "FILE")]
    checkpoint: Vec<PathBuf>,
    /// Where to write evidence files if logs differ [default: evidence in the data directory]
    #[arg(long, value_name = "DIR", conflicts_with = "replay")]
    evidence: Option<PathBuf>,
}

impl EvidenceOptions {
    pub(super) fn checkpoints(&self) -> &[PathBuf] {
        &self.checkpoint
    }

    /// Compares the ledgers with each other and with the clients' checkpoints. Each different
    /// verdict gets a file and a finding; those come first, since a long list is shortened.
    pub(super) fn collect(
        &self,
        data: &Path,
        audited: &[Audited],
        chain: &Chain,
        findings: &mut Vec<String>,
    ) -> Result<Vec<PathBuf>, CliError> {
        let (trust, mut found, mut first) = (Trust::of_chain(chain), Vec::new(), Vec::new());
        for (index, one) in audited.iter().enumerate() {
            for other in &audited[index + 1..] {
                found.extend(between(one, other, chain)?);
            }
        }
        for path in &self.checkpoint {
            let note = read_checkpoint(path, &trust)?;
            for one in audited {
                found.extend(fork(&note, one)?);
            }
            first.extend(compare_checkpoint(path, &note, audited)?);
        }
        let directory = self.evidence.clone().unwrap_or(data.join("evidence"));
        let (mut reported, mut written) = (BTreeSet::new(), Vec::new());
        for evidence in found {
            // A corrupt ledger differs too, but has no signatures for what it holds.
            if let Ok(verdict) = evidence.verify(&trust)
                && reported.insert(verdict.to_string())
            {
                let path = write(&directory, &evidence)?;
                first.push(format!("convicted: {verdict}; see {}", path.display()));
                written.push(path);
            }
        }
        findings.splice(..0, first);
        Ok(written)
    }
}

fn between(one: &Audited, other: &Audited, chain: &Chain) -> Result<Vec<Evidence>, CliError> {
    let mut pair = [one, other];
    pair.sort_by_key(|it| it.ledger.head().0);
    let Some(shorter) = pair[0].ledger.latest_checkpoint() else {
        return Ok(Vec::new());
    };
    let Some(fork) = fork(shorter.note(), pair[1])? else {
        return Ok(Vec::new());
    };
    let certificates = double_certificate(pair, chain)?;
    Ok(certificates.into_iter().chain([fork]).collect())
}

/// The evidence that a ledger is at least as long as a checkpoint, and does not extend it.
fn fork(shorter: &SignedNote, longer: &Audited) -> Result<Option<Evidence>, CliError> {
    let (seen, ledger) = (&shorter.checkpoint, &longer.ledger);
    if !longer.has_hashes_for(seen.size) {
        return Ok(None);
    }
    let prefix = ledger.root_at(seen.size)?.filter(|it| *it != seen.root);
    let (Some(prefix), Some(head)) = (prefix, ledger.latest_checkpoint()) else {
        return Ok(None);
    };
    let path = ledger.consistency(seen.size, head.checkpoint().size)?;
    Ok(path.map(|path| {
        Evidence::Fork(Box::new(Fork {
            shorter: shorter.clone(),
            longer: head.note().clone(),
            prefix,
            path,
        }))
    }))
}

/// The first sequence for which both ledgers have a certificate, with different roots.
fn double_certificate(pair: [&Audited; 2], chain: &Chain) -> Result<Option<Evidence>, CliError> {
    let [one, other] = pair.map(|it| it.ledger.horizon());
    let mut from = one.max(other).next();
    loop {
        let [one, other] = pair.map(|it| it.ledger.certificate_from(from));
        let (Some(one), Some(other)) = (one?, other?) else {
            return Ok(None);
        };
        let (sequence, roots) = (one.sequence(), [&one, &other].map(|it| it.certificate.root));
        if sequence == other.sequence() && roots[0] != roots[1] {
            let evidence = DoubleCertificate {
                origin: chain.at(sequence.0).membership().origin().clone(),
                checkpoints: [one, other],
            };
            return Ok(Some(Evidence::DoubleCertificate(Box::new(evidence))));
        }
        from = sequence.max(other.sequence()).max(from.next());
    }
}

/// A finding unless some ledger contains the checkpoint. Ledgers that differ have their own.
fn compare_checkpoint(
    path: &Path,
    note: &SignedNote,
    audited: &[Audited],
) -> Result<Option<String>, CliError> {
    let (seen, path, mut roots) = (&note.checkpoint, path.display(), Vec::new());
    for one in audited.iter().filter(|it| it.has_hashes_for(seen.size)) {
        roots.extend(one.ledger.root_at(seen.size)?);
    }
    Ok(match roots.as_slice() {
        [] if audited.iter().any(|it| !it.has_hashes_for(seen.size)) => {
            return Err(CliError::UnusableFile {
                why: format!("cannot compare the checkpoint in {path}: its hashes were pruned"),
                next: "audit without it, or add --replay and the ledger's archive",
            });
        }
        [] => Some(format!(
            "{path} certifies {} leaves, and no ledger has that many: the service was rolled \
             back, or was killed and has not been started since",
            seen.size
        )),
        roots if roots.contains(&seen.root) => None,
        _ => Some(format!("no ledger extends the checkpoint in {path}")),
    })
}

fn read_checkpoint(path: &Path, trust: &Trust) -> Result<SignedNote, CliError> {
    let unusable = |why: String| CliError::UnusableFile {
        why: format!("cannot use the checkpoint in {}: {why}", path.display()),
        next: "give the file that `byz call --checkpoint` keeps for this service, or a copy of \
               its /.well-known/byzantine/checkpoint",
    };
    let bytes = files::read_start(path, MAX_NOTE_BYTES)?;
    let note = SignedNote::parse(&byzantine_cli_base::files::pasted::text(&bytes));
    let note = note.map_err(|it| unusable(it.to_string()))?;
    let certified = trust.certifier(&note);
    certified.map_err(|it| unusable(it.to_string()))?;
    Ok(note)
}

/// The name follows from the contents, so a later audit overwrites no other evidence.
fn write(directory: &Path, evidence: &Evidence) -> Result<PathBuf, CliError> {
    let text = evidence.to_text();
    let digest = Digest::of(text.as_bytes()).to_string();
    let path = directory.join(format!("{}-{}.evidence", evidence.kind(), &digest[..12]));
    fs::create_dir_all(directory).map_err(files::write_error(directory))?;
    Ok(files::write_atomically(&path, text.as_bytes()).map(|()| path)?)
}
