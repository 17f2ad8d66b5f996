//! Writes a replica's new ledger to a work directory, and verifies it against the old history.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;
use byzantine_base::message::migrated::MigratedCall;
use byzantine_consensus::{
    Answer, Blob, Body, Certificate, Certified, CheckpointCertificate, ExecutionItem, Judgement,
    Sequence, Settled,
};
use byzantine_proof::{Digest, Membership, ReplicaId};
use byzantine_store::blobs::BlobStore;
use byzantine_store::ledger::{History as _, Ledger};

use crate::offer::Quorum;
use crate::old::{Call, LEDGER};
use crate::progress::{Progress, Report};
use crate::translate::{Cut, Translation};
use crate::{MigrationError, Result};

/// The name of the directory of long bodies.
pub(crate) const BLOBS: &str = "blobs";

/// The open files of a new ledger.
pub(crate) struct Stage {
    path: PathBuf,
    ledger: Ledger,
    blobs: BlobStore,
}

impl Stage {
    /// Opens the files in `directory`, and creates those that are missing.
    pub(crate) fn open(directory: &Path, members: &Membership, replica: ReplicaId) -> Result<Self> {
        let (path, blobs) = (directory.join(LEDGER), directory.join(BLOBS));
        let ledger = Ledger::open(&path, Arc::new(members.clone()), replica)?;
        let blobs =
            BlobStore::open(blobs.clone(), |_| true).map_err(MigrationError::file(&blobs))?;
        Ok(Self {
            path,
            ledger,
            blobs,
        })
    }

    /// Writes the log durably, then opens it again and compares it with the original.
    pub(crate) fn build(
        directory: &Path,
        replica: ReplicaId,
        translation: &Translation<'_>,
        quorum: &Quorum<'_>,
        report: Report<'_>,
    ) -> Result<()> {
        let open = || Self::open(directory, translation.membership, replica);
        let activity = format!("writing the ledger of replica {replica}");
        open()?.write(translation, quorum, report, &activity)?;
        let stage = open()?;
        let activity = format!("verifying the ledger of replica {replica}");
        let progress = Progress::new(report, &activity, translation.history.last());
        let root = stage
            .ledger
            .latest_checkpoint()
            .map(|it| it.checkpoint().root);
        if root == quorum.head().root && stage.matches(translation, progress)? {
            return Ok(());
        }
        Err(MigrationError::Unverified { path: stage.path })
    }

    fn write(
        self,
        translation: &Translation<'_>,
        quorum: &Quorum<'_>,
        report: Report<'_>,
        activity: &str,
    ) -> Result<()> {
        let (mut sequences, mut certificates) = (Vec::new(), 0);
        translation.run(report, activity, |translated| {
            for exchange in translated.old.calls.iter().flat_map(|it| &it.exchange) {
                self.keep_if_long(&exchange.request.body)?;
                self.keep_if_long(&exchange.content)?;
            }
            sequences.push(translated.new);
            let Some(cut) = translated.cut else {
                return Ok(());
            };
            let certified = certify(std::mem::take(&mut sequences), cut, quorum, certificates)?;
            certificates += 1;
            if translated.old.sequence < translation.first_bodies {
                self.ledger.append_bare(certified)?;
            } else {
                self.ledger.append(certified)?;
            }
            self.blobs.sync().map_err(self.blob_error())?;
            Ok(self.ledger.shorten_tail()?)
        })?;
        Ok(self.ledger.make_durable()?)
    }

    fn keep_if_long(&self, bytes: &Bytes) -> Result<()> {
        let Some(blob) = Body::of(bytes.clone()).blob() else {
            return Ok(());
        };
        self.blobs.keep(&blob, bytes).map_err(self.blob_error())
    }

    fn blob_error(&self) -> impl FnOnce(std::io::Error) -> MigrationError + use<> {
        MigrationError::file(self.blobs.directory())
    }

    /// Whether a replay finds exactly the old calls.
    fn matches(&self, translation: &Translation<'_>, mut progress: Progress<'_>) -> Result<bool> {
        let mut ordinal = 0;
        for sequence in 1..=translation.history.last() {
            let with_bodies = sequence >= translation.first_bodies;
            let old = translation.history.executed(sequence, with_bodies)?.calls;
            if with_bodies && !old.is_empty() {
                let Some(new) = self.ledger.calls_from(Sequence(sequence), 1)?.pop() else {
                    return Ok(false);
                };
                let answers = new.recorded.iter().flatten().flatten();
                let pairs = (ordinal + 1..).zip(&old).zip(new.items.iter().zip(answers));
                let equal = pairs.filter(|(old, new)| self.is_same_call(*old, *new) == Some(true));
                if new.items.len() != old.len() || equal.count() != old.len() {
                    return Ok(false);
                }
            }
            ordinal += old.len() as u64;
            progress.reached(sequence);
        }
        Ok(self.ledger.tip().ordinal == ordinal)
    }

    /// Compares what the app receives, the response, and whether the key is remembered.
    fn is_same_call(
        &self,
        (ordinal, call): (u64, &Call),
        (item, answer): (&ExecutionItem, &Answer),
    ) -> Option<bool> {
        let (exchange, new) = (call.exchange.as_ref()?, &item.request);
        let old = &exchange.request;
        let read = |blob: Option<Blob>, inline: &Bytes| match blob {
            Some(blob) => self.blobs.read(&blob).ok(),
            None => Some(inline.clone()),
        };
        let body = match &new.body {
            Body::Inline(bytes) => bytes.clone(),
            Body::Blob(blob) => self.blobs.read(blob).ok()?,
        };
        let key: Digest = new.key_hash()?;
        let remembered = self.ledger.remembered(&key, new.identity()).ok()?;
        Some(
            (&new.method, &new.target, &new.key) == (&old.method, &old.target, &old.key)
                && (new.fields(), &body) == (&old.headers, &old.body)
                && (item.judgement, item.place.time.0)
                    == (Judgement::Call(ordinal), call.leaf.time_ms)
                && MigratedCall::of(new)?.seed == exchange.seed
                && MigratedCall::base(new, answer).is_some() == exchange.sent
                && answer.is_consistent()
                && read(answer.blob(), &answer.content)? == exchange.content
                && (remembered.is_some() || call.expires < self.ledger.time().0),
        )
    }
}

/// Adds certificate number `position` to the sequences that end at `cut`.
fn certify(
    sequences: Vec<Settled>,
    cut: Cut,
    quorum: &Quorum<'_>,
    position: usize,
) -> Result<Certified> {
    let cause = "too few of their cosignatures are valid";
    let cosignatures = quorum.certify(position, &cut.checkpoint);
    let cosignatures = cosignatures.ok_or(MigrationError::StaleOffers { cause })?;
    let last = sequences.last().expect("a cut follows a sequence");
    let checkpoint = CheckpointCertificate {
        certificate: Certificate {
            sequence: last.sequence,
            size: last.size,
            root: last.root,
            cosignatures,
        },
        batch_leaf: String::from_utf8_lossy(&last.batch_leaf).into_owned(),
        path: cut.path,
    };
    Ok(Certified {
        sequences,
        frontier: cut.frontier,
        checkpoint,
    })
}
