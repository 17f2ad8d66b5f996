//! Saved responses, whose proofs may have the legacy format (`docs/proof-format.md` §14).
//!
//! A legacy proof covers only some fields of its request. Only [`verify_saved`] accepts one, and
//! returns it as a type of its own, so code that handles live responses cannot be downgraded.

use crate::checkpoint::Checkpoint;
use crate::content::Content;
use crate::digest::Digest;
use crate::error::ProofError;
use crate::fields::Field;
use crate::forwarding::{ALWAYS_FORWARDED, forwarded};
use crate::header::{PROOF_PAGES, PROOF_RELATION};
use crate::header_list::values;
use crate::idempotency_key::IdempotencyKey;
use crate::legacy::{LegacyBlock, LegacyLeaf};
use crate::pending::Pending;
use crate::policy::Policy;
use crate::replica_id::ReplicaId;
use crate::request_fields::FieldNames;
use crate::tlog_proof::TlogProof;
use crate::verify::{
    self, Conditions, Freshness, OwnRequest, ReceivedResponse, Verified, check_continuity,
};
use crate::verify_error::{FieldsMismatch, RequestMismatch, VerifyError};

/// What the replicas certified about a saved response.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum VerifiedSaved {
    /// The proof has the current format.
    Current(Verified),
    /// The proof has the legacy format, which covers less.
    Legacy(VerifiedLegacy),
}

/// What a proof in the legacy format certifies.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VerifiedLegacy {
    /// The leaf: sequence, time, kind and status.
    pub leaf: LegacyLeaf,
    /// The certified header fields, sorted by name.
    pub fields: Vec<Field>,
    /// The certified body, content codings undone. Empty after [`Pending::finish`].
    pub body: Vec<u8>,
    /// The leaf's place in the log.
    pub position: u64,
    /// The cosigned tree head.
    pub checkpoint: Checkpoint,
    /// Who cosigned it, ascending.
    pub signers: Vec<ReplicaId>,
    /// What is known about when the response was made.
    pub freshness: Freshness,
    /// The only request fields that the proof covers. Any other may have been added, changed or
    /// removed before the request reached the app.
    pub covered: FieldNames,
    /// The end-to-end fields of the verifier's own request that are not covered.
    pub unchecked: FieldNames,
}

/// Verifies a saved response in the current or the legacy format. For a response that has just
/// arrived, use [`verify`](crate::verify()).
///
/// # Errors
/// The first check that fails, as for the current format.
pub fn verify_saved(
    policy: &Policy,
    received: &ReceivedResponse<'_>,
    conditions: &Conditions<'_>,
) -> Result<VerifiedSaved, VerifyError> {
    let pending = verify_saved_head(policy, received, conditions, None)?;
    let body = verify::check_body(pending.certified(), received)?;
    Ok(match pending.into_outcome()? {
        VerifiedSaved::Current(it) => VerifiedSaved::Current(Verified { body, ..it }),
        VerifiedSaved::Legacy(it) => VerifiedSaved::Legacy(VerifiedLegacy { body, ..it }),
    })
}

/// Like [`verify_head`](crate::verify_head), for a saved response in either format.
///
/// # Errors
/// As [`verify_saved`], for the checks that precede that of the body.
pub fn verify_saved_head(
    policy: &Policy,
    received: &ReceivedResponse<'_>,
    conditions: &Conditions<'_>,
    request_content: Option<Digest>,
) -> Result<Pending<VerifiedSaved>, VerifyError> {
    match verify::verify_current(policy, received, conditions, request_content, false) {
        Err(VerifyError::Leaf {
            cause: ProofError::LegacyFormat,
        }) => verify_legacy(policy, received, conditions, request_content),
        Err(VerifyError::NoProof { link: None }) => Err(VerifyError::NoProof {
            link: values(received.headers, "link").find_map(linked_proof),
        }),
        result => result.map(|pending| pending.map(VerifiedSaved::Current)),
    }
}

fn verify_legacy(
    policy: &Policy,
    received: &ReceivedResponse<'_>,
    conditions: &Conditions<'_>,
    request_content: Option<Digest>,
) -> Result<Pending<VerifiedSaved>, VerifyError> {
    let proof = verify::read_proof(received, conditions)?;
    let signers = verify::check_signatures(policy, &proof.note)?;
    let (leaf, block) = check_logged(policy, &proof)?;
    if conditions.redirected {
        return Err(VerifyError::Redirected);
    }
    let (freshness, unchecked) = match &conditions.request {
        None => (Freshness::Unbound, FieldNames::default()),
        Some(own) => {
            let (key, freshness) = verify::check_key(own, received, leaf.key)?;
            let unchecked = check_request(own, request_content, &key, leaf.request, &block.covered);
            (
                freshness,
                unchecked.map_err(|cause| VerifyError::Request { cause })?,
            )
        }
    };
    verify::check_status(leaf.status, received)?;
    let link = format!("<{PROOF_PAGES}{}>; rel=\"{PROOF_RELATION}\"", leaf.key);
    verify::check_fields(&link, &block.fields, received.headers)?;
    let certified = Content {
        length: leaf.content_length,
        digest: leaf.content,
    };
    let current = verify::check_age(leaf.time_ms, conditions.max_age)
        .and_then(|()| check_continuity(&proof.note.checkpoint, conditions.seen));
    let verified = VerifiedSaved::Legacy(VerifiedLegacy {
        leaf,
        fields: block.fields,
        body: Vec::new(),
        position: proof.index,
        checkpoint: proof.note.checkpoint,
        signers,
        freshness,
        covered: block.covered,
        unchecked,
    });
    Ok(Pending::new(certified, current.map(|()| verified)))
}

/// Steps 6 to 8.
fn check_logged(
    policy: &Policy,
    proof: &TlogProof,
) -> Result<(LegacyLeaf, LegacyBlock), VerifyError> {
    let leaf = LegacyLeaf::parse(&proof.leaf).map_err(|cause| VerifyError::Leaf { cause })?;
    if &leaf.origin != policy.origin() {
        let (expected, found) = (policy.origin().to_string(), leaf.origin.to_string());
        let cause = ProofError::ForeignOrigin { expected, found };
        return Err(VerifyError::Leaf { cause });
    }
    verify::check_inclusion(proof)?;
    verify::check_block_digest(leaf.fields, &proof.fields)?;
    let block = LegacyBlock::parse(&proof.fields).map_err(|cause| VerifyError::Fields {
        cause: FieldsMismatch::Block { cause },
    })?;
    Ok((leaf, block))
}

/// Step 11. Returns the fields of the own request that the proof does not cover.
fn check_request(
    own: &OwnRequest<'_>,
    content: Option<Digest>,
    key: &IdempotencyKey,
    certified: Digest,
    covered: &FieldNames,
) -> Result<FieldNames, RequestMismatch> {
    let unbuildable = |cause| RequestMismatch::Unbuildable { cause };
    let sent = forwarded(own.headers, &FieldNames::default());
    let names = sent.keys().map(String::as_str);
    let uncovered: Vec<&str> = names
        .filter(|name| covered.iter().all(|it| it != *name))
        .collect();
    if let Some(name) = uncovered
        .iter()
        .find(|name| ALWAYS_FORWARDED.contains(name))
    {
        let name = (*name).to_owned();
        return Err(RequestMismatch::Dropped { name });
    }
    let fields = covered
        .iter()
        .map(|name| Ok((name, covered_value(own, name)?)));
    let fields: Vec<_> = fields.collect::<Result<_, RequestMismatch>>()?;
    let base = own
        .parts(key, content)
        .and_then(|parts| parts.text(fields.into_iter()));
    let base = base.map_err(unbuildable)?;
    let rebuilt = Digest::of(base.as_bytes());
    if rebuilt != certified {
        return Err(RequestMismatch::Digest {
            certified,
            rebuilt,
            base,
        });
    }
    FieldNames::new(uncovered).map_err(unbuildable)
}

/// The lines of a field joined by a comma, also those of `cookie`.
fn covered_value(own: &OwnRequest<'_>, name: &str) -> Result<Vec<u8>, RequestMismatch> {
    let lines: Vec<&[u8]> = values(own.headers, name).collect();
    let (value, name) = (lines.join(&b", "[..]), name.to_owned());
    if lines.is_empty() {
        Err(RequestMismatch::Added { name })
    } else if value.iter().all(|byte| matches!(byte, b' '..=b'~' | b'\t')) {
        Ok(value)
    } else {
        let cause = ProofError::RequestField { name };
        Err(RequestMismatch::Unbuildable { cause })
    }
}

/// The target of a legacy proof link, which names the key hash alone.
fn linked_proof(value: &[u8]) -> Option<String> {
    let value = std::str::from_utf8(value).ok()?.strip_prefix('<')?;
    let target = value.strip_suffix(&format!(">; rel=\"{PROOF_RELATION}\""))?;
    Digest::from_hex(target.strip_prefix(PROOF_PAGES)?).map(|_| target.to_owned())
}
