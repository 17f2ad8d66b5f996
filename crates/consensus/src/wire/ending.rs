//! The certified RECONFIGURE with which a configuration ends.

use bytes::Bytes;
use byzantine_proof::{BatchLeaf, Reconfiguration, Step};

use crate::{
    Batch, Certificate, CheckpointCertificate, Content, Entries, Entry, Membership, Sequence,
};

/// Rule 38: what a reconfiguration proof consists of.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Ending {
    /// The text of the next configuration.
    pub text: String,
    /// The certificate of exactly the RECONFIGURE's sequence.
    pub checkpoint: CheckpointCertificate,
}

impl Ending {
    /// The ending, if the last batch that a certificate covers is a RECONFIGURE.
    pub fn of(batch: &[u8], checkpoint: &CheckpointCertificate) -> Option<Self> {
        Batch::successor(batch).map(|text| Self {
            text,
            checkpoint: checkpoint.clone(),
        })
    }

    /// The ending that a verified proof shows.
    pub fn proved(step: &Step) -> Self {
        let (proof, tree) = (step.proof(), step.proof().checkpoint());
        Self {
            text: proof.text().to_owned(),
            checkpoint: CheckpointCertificate {
                certificate: Certificate {
                    sequence: Sequence(step.sequence()),
                    size: tree.size,
                    root: tree.root,
                    cosignatures: step.cosignatures().to_vec(),
                },
                batch_leaf: proof.leaf().to_text(),
                path: proof.path().to_vec(),
            },
        }
    }

    /// The sequence of the RECONFIGURE.
    pub const fn sequence(&self) -> Sequence {
        self.checkpoint.sequence()
    }

    /// The proof for other replicas and for clients; `membership` is that of the ended configuration.
    pub fn proof(&self, membership: &Membership) -> Option<Reconfiguration> {
        let (checkpoint, certificate) = (&self.checkpoint, &self.checkpoint.certificate);
        let leaf = BatchLeaf::parse(&checkpoint.batch_leaf).ok()?;
        Some(Reconfiguration::new(
            membership,
            self.text.clone(),
            (leaf, checkpoint.path.clone()),
            (certificate.size, certificate.root),
            &certificate.cosignatures,
        ))
    }

    /// Rule 39: the ledger entry of the RECONFIGURE, which no member has to supply. A recovery
    /// begins after an entry that does not order its text.
    pub(crate) fn entries(&self) -> Option<Entries> {
        let batch = Batch {
            sequence: self.sequence(),
            content: Content::Reconfigure(self.text.clone()),
        };
        let leaf = BatchLeaf::parse(&self.checkpoint.batch_leaf).ok()?;
        (leaf.batch == batch.id().digest).then(|| Entries {
            first: self.sequence(),
            entries: vec![Entry {
                batch: batch.encode(),
                requests: Vec::new(),
                answers: Vec::new(),
                batch_leaf: Bytes::from(self.checkpoint.batch_leaf.clone()),
            }],
            rest: Vec::new(),
            checkpoint: self.checkpoint.clone(),
        })
    }
}
