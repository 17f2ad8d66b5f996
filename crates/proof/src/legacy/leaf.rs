//! The response leaf of the legacy format: it names an origin, and has neither `id` nor `until`.

use crate::digest::Digest;
use crate::error::ProofError;
use crate::leaf::{length_and_digest, sequence_and_index, status};
use crate::service::Origin;
use crate::text::{Lines, decimal, digest};

/// Who decided a response with a legacy proof.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum LegacyKind {
    /// The app responded.
    App,
    /// The replicas' responses differed: a certified 502.
    Verdict,
    /// The key was used before with another request: a certified 422.
    Reused,
    /// A quota was exhausted: a certified 429.
    Limit,
}

impl LegacyKind {
    /// The word in the leaf.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::App => "app",
            Self::Verdict => "verdict",
            Self::Reused => "reused",
            Self::Limit => "limit",
        }
    }

    fn parse(text: &str) -> Option<Self> {
        let kinds = [Self::App, Self::Verdict, Self::Reused, Self::Limit];
        kinds.into_iter().find(|kind| kind.as_str() == text)
    }
}

/// A response leaf in the legacy format.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LegacyLeaf {
    /// The service and its epoch.
    pub origin: Origin,
    /// The sequence number of the batch.
    pub sequence: u64,
    /// The place in the batch, from 0.
    pub index: u32,
    /// The agreed time, in milliseconds since 1970.
    pub time_ms: u64,
    /// Who decided the response.
    pub kind: LegacyKind,
    /// The hash of client and idempotency key.
    pub key: Digest,
    /// The digest of the request's signature base.
    pub request: Digest,
    /// The status code, 200 to 999.
    pub status: u16,
    /// The digest of the field block.
    pub fields: Digest,
    /// The length of the body in bytes.
    pub content_length: u64,
    /// The digest of the body.
    pub content: Digest,
    /// The state that the app reported, if any.
    pub state: Option<Digest>,
}

impl LegacyLeaf {
    /// Reads a leaf; only the exact form that [`LegacyLeaf::to_text`] writes is accepted.
    ///
    /// # Errors
    /// [`ProofError::Grammar`] or [`ProofError::Origin`].
    pub fn parse(text: &str) -> Result<Self, ProofError> {
        let mut lines = Lines::new("legacy response leaf", text);
        lines.exactly("byzantine-response/v1")?;
        let origin = Origin::parse(lines.field("origin")?)?;
        let (sequence, index) = lines.parsed("seq", sequence_and_index)?;
        let time_ms = lines.parsed("time", decimal)?;
        let kind = lines.parsed("kind", LegacyKind::parse)?;
        let key = lines.parsed("key", digest)?;
        let request = lines.parsed("request", digest)?;
        let status = lines.parsed("status", status)?;
        let fields = lines.parsed("fields", digest)?;
        let (content_length, content) = lines.parsed("content", length_and_digest)?;
        let state = lines.digest_or_none("state")?;
        lines.end()?;
        Ok(Self {
            origin,
            sequence,
            index,
            time_ms,
            kind,
            key,
            request,
            status,
            fields,
            content_length,
            content,
            state,
        })
    }

    /// The text that is hashed into the tree.
    pub fn to_text(&self) -> String {
        format!(
            "byzantine-response/v1\norigin {}\nseq {} {}\ntime {}\nkind {}\nkey {}\nrequest {}\n\
             status {}\nfields {}\ncontent {} {}\nstate {}\n",
            self.origin,
            self.sequence,
            self.index,
            self.time_ms,
            self.kind.as_str(),
            self.key.to_base64(),
            self.request.to_base64(),
            self.status,
            self.fields.to_base64(),
            self.content_length,
            self.content.to_base64(),
            self.state.map_or_else(|| "-".to_owned(), Digest::to_base64),
        )
    }
}
