//! The proof of an unordered read: a leaf that is in no log, signed by k replicas.

use std::fmt::Write as _;

use crate::base64_text::{base64_array, base64_encode};
use crate::digest::Digest;
use crate::error::ProofError;
use crate::keys::Signature;
use crate::replica_id::ReplicaId;
use crate::service::Origin;
use crate::text::{Lines, pair, small_decimal};
use crate::tlog_proof::{MAX_PROOF_BYTES, extra};

/// The request header with which a client asks for an unordered read. Its value is `1`.
pub const READ_HEADER: &str = "byzantine-read";

/// The response header that carries a read proof, encoded like any proof.
pub const READ_PROOF_HEADER: &str = "byzantine-read-proof";

const VERSION: &str = "byzantine-read/v1";

const FORMAT: &str = "read proof";

/// The largest k of a policy.
const MAX_SIGNATURES: usize = 15;

/// What a cosigner key signs for the leaf with this hash. No cosignature begins like it.
pub fn read_statement(origin: &Origin, leaf_hash: Digest) -> String {
    format!("{VERSION}\n{origin}\n{}\n", leaf_hash.to_base64())
}

/// A read proof, parsed; nothing in it is verified.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReadProof {
    /// The service and epoch of the signers.
    pub origin: Origin,
    /// The leaf's text.
    pub leaf: String,
    /// The field block's text.
    pub fields: String,
    /// Signatures of the [`read_statement`]; 1 to 15.
    pub signatures: Vec<(ReplicaId, Signature)>,
}

impl ReadProof {
    /// Reads a proof; only the exact form that [`ReadProof::to_text`] writes is accepted.
    ///
    /// # Errors
    /// [`ProofError::TooLong`], [`ProofError::Grammar`] or [`ProofError::Origin`].
    pub fn parse(text: &str) -> Result<Self, ProofError> {
        if text.len() > MAX_PROOF_BYTES {
            return Err(ProofError::TooLong {
                format: FORMAT,
                length: text.len(),
                limit: MAX_PROOF_BYTES,
            });
        }
        let mut lines = Lines::new(FORMAT, text);
        lines.exactly(VERSION)?;
        let origin = Origin::parse(lines.field("origin")?)?;
        let (leaf, fields) = lines.parsed("extra", extra)?;
        let mut signatures = vec![lines.parsed("signature", signature)?];
        while !lines.rest().is_empty() && signatures.len() < MAX_SIGNATURES {
            signatures.push(lines.parsed("signature", signature)?);
        }
        lines.end()?;
        Ok(Self {
            origin,
            leaf,
            fields,
            signatures,
        })
    }

    /// The text, for the header.
    pub fn to_text(&self) -> String {
        let extra = base64_encode(format!("{}\n{}", self.leaf, self.fields).as_bytes());
        let mut text = format!("{VERSION}\norigin {}\nextra {extra}\n", self.origin);
        for (replica, signature) in &self.signatures {
            // Writing to a String cannot fail.
            let _ = writeln!(
                text,
                "signature {replica} {}",
                base64_encode(signature.as_bytes())
            );
        }
        text
    }
}

/// A replica's number, of at most two digits, and its signature.
fn signature(text: &str) -> Option<(ReplicaId, Signature)> {
    let (replica, bytes) = pair(text)?;
    let replica = small_decimal(replica).filter(|it: &u8| *it < 100)?;
    Some((
        ReplicaId(replica),
        Signature::from_bytes(base64_array(bytes).ok()?),
    ))
}
