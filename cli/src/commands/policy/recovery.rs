//! `byz policy --accept-recovery`: accepts a recovery, and finds out what of the old log it has kept.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

use bytes::Bytes;
use byzantine_cli_base::files::pasted;
use byzantine_cli_base::{files, output};
use byzantine_proof::tree::{leaf_hash, prefix_root, verify_consistency};
use byzantine_proof::{
    Checkpoint, Cosignature, Digest, Epochs, NoteSignature, PROOF_HEADER, Policy, Reconfiguration,
    SavedFile, SignedNote, TlogProof, decode_header,
};
use clap::Args;
use http::Uri;

use super::ANSWER_TIMEOUT;
use crate::client::epochs::{KnownEpochs, acceptance};
use crate::client::error::ClientError;
use crate::client::http_client::{HttpClient, with_target};
use crate::client::input::{self, parse_digest};
use crate::error::CliError;

/// More than a checkpoint, a consistency proof, or the head of a saved response.
const MAX_BYTES: usize = 1 << 20;

/// The pauses, in milliseconds, while the new epoch has not certified the carried batches.
const PAUSES: [u64; 6] = [250, 500, 1000, 2000, 4000, 8000];

const PROOF_START: &str = "c2sp.org/tlog-proof@v1\n";

/// The options of `byz policy` for a recovery.
#[derive(Debug, Args)]
pub(super) struct RecoveryOptions {
    /// Add this digest of a recovery to --policy, if the gateway's service has that recovery. Get the
    /// digest from the operator of the service; repeat the option for each recovery that was missed
    #[arg(long, value_name = "DIGEST", value_parser = parse_digest)]
    #[arg(requires_all = ["name", "policy"], conflicts_with_all = ["compare", "epoch", "proofs"])]
    accept_recovery: Vec<Digest>,
    /// The trusted policy that is to accept the recovery
    #[arg(long, value_name = "FILE", requires = "accept_recovery")]
    policy: Option<PathBuf>,
    /// The client's epochs file [default: the policy's path with .epochs appended]
    #[arg(long, value_name = "FILE", requires = "accept_recovery")]
    epochs: Option<PathBuf>,
    /// The client's checkpoint; one that was lost is moved away [default: the policy's path with
    /// .checkpoint appended]
    #[arg(long, value_name = "FILE", requires = "accept_recovery")]
    checkpoint: Option<PathBuf>,
    /// A saved response, or its proof, to look for in the recovered log; may be repeated
    #[arg(long, value_name = "FILE", requires = "accept_recovery")]
    receipt: Vec<PathBuf>,
}

/// What became of a tree of the old log.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Fate {
    Survived,
    Lost,
    /// The gateway has pruned the hashes that would tell.
    Unknown,
}

struct Gateway {
    http: HttpClient,
    url: Uri,
}

impl RecoveryOptions {
    /// Accepts the recoveries, if the options name any. No file changes unless all is known.
    pub(super) async fn accept(
        &self,
        gateway: impl AsyncFnOnce() -> Result<(HttpClient, Uri), CliError>,
    ) -> Result<Option<ExitCode>, CliError> {
        // Beside --compare, Clap lets --policy pass without a digest.
        let is_asked = !self.accept_recovery.is_empty();
        let Some(path) = self.policy.as_deref().filter(|_| is_asked) else {
            return Ok(None);
        };
        let beside = |given: &Option<PathBuf>, extension| {
            given
                .clone()
                .unwrap_or_else(|| path.with_added_extension(extension))
        };
        let (_, policy) = accepting(path, &self.accept_recovery, &[])?;
        let checkpoint = beside(&self.checkpoint, "checkpoint");
        let mut trees: Vec<_> = read_checkpoint(&checkpoint)?
            .map(|it| (&checkpoint, it))
            .into_iter()
            .collect();
        for receipt in &self.receipt {
            trees.push((receipt, read_receipt(receipt)?));
        }
        let (http, url) = gateway().await?;
        let gateway = Gateway { http, url };
        let (epochs, latest) = gateway.follow(policy, &self.accept_recovery).await?;
        let mut fates = Vec::new();
        for (file, tree) in trees {
            fates.push((file, gateway.fate(tree, &latest).await?));
        }
        let ended: Vec<u64> = records(&epochs)
            .filter_map(|it| it.ended_origin().ok()?.epoch())
            .collect();
        let (text, _) = accepting(path, &self.accept_recovery, &ended)?;
        files::write_atomically(path, text.as_bytes())?;
        store_epochs(&beside(&self.epochs, "epochs"), &epochs)?;
        output::print(format_args!(
            "accepted: the service is at {}",
            latest.origin
        ));
        for (file, fate) in fates {
            report(file, fate, *file == checkpoint)?;
        }
        Ok(Some(ExitCode::SUCCESS))
    }
}

impl Gateway {
    /// The epochs up to the gateway's, and its verified checkpoint.
    async fn follow(
        &self,
        policy: Policy,
        digests: &[Digest],
    ) -> Result<(Epochs, Checkpoint), CliError> {
        let note = self.checkpoint().await?;
        let (known, claimed) = (KnownEpochs::of(policy, None)?, &note.checkpoint.origin);
        let followed = known
            .follow(&self.http, &self.url, claimed, ANSWER_TIMEOUT)
            .await;
        followed.map_err(|error| self.refusal(&error))?;
        let epochs = known.get().clone();
        let recoveries: Vec<_> = records(&epochs)
            .filter_map(|it| it.recovery_digest())
            .collect();
        if let Some(digest) = digests.iter().find(|it| !recoveries.contains(it)) {
            let why = format!("it has no recovery {digest} after the policy's epoch");
            return Err(self.refusal(&why));
        }
        if !is_certified(&note, epochs.current()) {
            return Err(self.refusal(&"its checkpoint is not signed by the latest epoch"));
        }
        Ok((epochs, note.checkpoint))
    }

    async fn checkpoint(&self) -> Result<SignedNote, CliError> {
        let mut pauses = PAUSES.into_iter();
        loop {
            match (self.get("checkpoint").await?, pauses.next()) {
                ((200, body), _) => {
                    let note = SignedNote::parse(&String::from_utf8_lossy(&body));
                    return note.map_err(|error| self.refusal(&error));
                }
                ((404, _), Some(pause)) => tokio::time::sleep(Duration::from_millis(pause)).await,
                ((status, _), _) => return Err(self.unanswered("checkpoint", &status)),
            }
        }
    }

    /// That a tree has survived is proved. That it is lost is the gateway's word.
    async fn fate(
        &self,
        (size, root): (u64, Digest),
        latest: &Checkpoint,
    ) -> Result<Fate, CliError> {
        let page = format!("consistency/{size}/{}", latest.size);
        let path: Vec<Digest> = if size < latest.size {
            let body = match self.get(&page).await? {
                (200, body) => body,
                (410, _) => return Ok(Fate::Unknown),
                (status, _) => return Err(self.unanswered(&page, &status)),
            };
            let text = String::from_utf8_lossy(&body);
            let hashes: Result<_, _> = text.lines().map(Digest::from_base64).collect();
            hashes.map_err(|error| self.refusal(&error))?
        } else {
            Vec::new()
        };
        let is_prefix = verify_consistency(size, root, latest.size, latest.root, &path);
        Ok(if is_prefix {
            Fate::Survived
        } else {
            Fate::Lost
        })
    }

    async fn get(&self, page: &str) -> Result<(u16, Bytes), CliError> {
        let url = with_target(&self.url, &format!("/.well-known/byzantine/{page}"));
        let response = self.http.get_at_most(&url, ANSWER_TIMEOUT, MAX_BYTES).await;
        let response = response.map_err(|error| self.unanswered(page, &error))?;
        Ok((response.status().as_u16(), response.into_body()))
    }

    fn unanswered(&self, page: &str, why: &dyn std::fmt::Display) -> CliError {
        ClientError::NoAnswer {
            attempts: format!("  {}: cannot fetch {page}: {why}", self.url),
            next: "repeat the command when the service is ready, or name another gateway"
                .to_owned(),
            refused: false,
        }
        .into()
    }

    fn refusal(&self, why: &dyn std::fmt::Display) -> CliError {
        ClientError::NoAnswer {
            attempts: format!("  {}: {why}", self.url),
            next: "ask the operator for the digest of every recovery since the policy's epoch, and \
                   give each with --accept-recovery, or name another gateway; the policy is unchanged"
                .to_owned(),
            refused: true,
        }
        .into()
    }
}

/// The recovery records that were followed.
fn records(epochs: &Epochs) -> impl Iterator<Item = Reconfiguration> {
    let proofs = epochs.as_text().split(PROOF_START).skip(1);
    let proofs = proofs.filter_map(|it| Reconfiguration::parse(&[PROOF_START, it].concat()).ok());
    proofs.filter(|it| it.recovery_digest().is_some())
}

/// Each of `wanted` that is not in `known`, once.
fn lacking<T: Copy + PartialEq>(wanted: &[T], known: &[T]) -> Vec<T> {
    let mut lacking = Vec::new();
    for item in wanted {
        if !known.contains(item) && !lacking.contains(item) {
            lacking.push(*item);
        }
    }
    lacking
}

/// The text of a policy file with the comments about these recoveries, and the policy in it.
fn accepting(path: &Path, digests: &[Digest], ended: &[u64]) -> Result<(String, Policy), CliError> {
    let invalid = |source| ClientError::Policy {
        location: path.display().to_string(),
        source,
    };
    let known = input::read_policy(Some(path))?;
    let lines = acceptance(
        &lacking(digests, known.accepted_recoveries()),
        &lacking(ended, known.ended_epochs()),
    );
    let bytes = files::read(path)?;
    let mut text = encoding_rs::UTF_8.decode(&bytes).0.into_owned();
    if !lines.is_empty() {
        text = format!("{}\n{lines}", text.trim_end());
    }
    let policy = Policy::parse(&text).map_err(invalid)?;
    Ok((text, policy))
}

fn is_certified(note: &SignedNote, policy: &Policy) -> bool {
    let signer = |line: &NoteSignature| {
        let key = policy.claimed(line)?;
        let cosignature = Cosignature::from_bytes(line.bytes.as_slice().try_into().ok()?)?;
        let verified = cosignature.verify(key.public_key(), &note.checkpoint);
        verified.ok().map(|()| key.replica())
    };
    let signers: BTreeSet<_> = note.signatures.iter().filter_map(signer).collect();
    note.checkpoint.origin == *policy.origin() && signers.len() >= policy.quorum()
}

/// The size and the root of the client's tree, if it has seen one.
fn read_checkpoint(path: &Path) -> Result<Option<(u64, Digest)>, CliError> {
    if !path.exists() {
        return Ok(None);
    }
    let text = pasted::text(&files::read_start(path, MAX_BYTES as u64)?);
    let lines: String = text.split_inclusive('\n').take(3).collect();
    let stored = (!text.trim().is_empty()).then(|| Checkpoint::parse(&lines));
    let stored = stored
        .transpose()
        .map_err(|error| ClientError::Checkpoint {
            path: path.to_owned(),
            source: std::io::Error::other(error),
        })?;
    Ok(stored.map(|it| (it.size, it.root)))
}

/// The size and the root of the tree that ends with a response's leaf. The response's checkpoint
/// may be a later one that was lost.
fn read_receipt(path: &Path) -> Result<(u64, Digest), CliError> {
    let bytes = files::read_start(path, MAX_BYTES as u64)?;
    let file = SavedFile::new(&bytes);
    let header = file.response().ok().and_then(|it| it.field(PROOF_HEADER));
    let inline = header.and_then(|it| decode_header(it.as_bytes()).ok());
    let proof = TlogProof::parse(&inline.unwrap_or_else(|| pasted::text(&bytes)));
    let proof = proof.map_err(|_| CliError::UnusableFile {
        why: format!(
            "{} is neither a response with its proof nor a proof",
            path.display()
        ),
        next: "give the file that `byz call -i -o FILE` saved, or the proof that it links to",
    })?;
    let (leaf, size) = (leaf_hash(proof.leaf.as_bytes()), proof.note.checkpoint.size);
    Ok((
        proof.index + 1,
        prefix_root(leaf, proof.index, size, &proof.path),
    ))
}

/// Without the record in its file, an earlier client would still believe old members that return.
fn store_epochs(path: &Path, epochs: &Epochs) -> Result<(), CliError> {
    if path.exists() && !epochs.as_text().as_bytes().starts_with(&files::read(path)?) {
        move_away(path)?;
    }
    Ok(files::write_atomically(path, epochs.as_text().as_bytes())?)
}

fn report(file: &Path, fate: Fate, is_checkpoint: bool) -> Result<(), CliError> {
    let verdict = match (fate, is_checkpoint) {
        (Fate::Survived, true) => "survived: every response up to it is in the log".to_owned(),
        (Fate::Survived, false) => "survived: the response is in the log".to_owned(),
        (Fate::Unknown, _) => "unknown: the gateway has pruned that part of the log".to_owned(),
        (Fate::Lost, true) => format!(
            "lost: the latest responses are not in the log. The file is now {}",
            move_away(file)?.display()
        ),
        (Fate::Lost, false) => "lost: the response is not in the log. To have the request \
                                executed, send it again with the same key"
            .to_owned(),
    };
    output::print(format_args!("{}: {verdict}", file.display()));
    Ok(())
}

/// Renames a file to the first free name `FILE.before-recovery-N`.
fn move_away(path: &Path) -> Result<PathBuf, CliError> {
    let mut names =
        (1..=u16::MAX).map(|it| path.with_added_extension(format!("before-recovery-{it}")));
    let aside = names.find(|it| !it.exists());
    let aside = aside.unwrap_or_else(|| path.with_added_extension("before-recovery"));
    byzantine_files::rename_durably(path, &aside).map_err(files::write_error(path))?;
    Ok(aside)
}
