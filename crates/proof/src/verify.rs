//! The verification: from a policy and a response to what the replicas certified.
//!
//! The checks run in the order of `docs/proof-format.md`, and the first that fails gives the
//! error. What comes out is the certified response; the wire's is never handed on.

use crate::bare_stream;
use crate::checkpoint::Checkpoint;
use crate::content::Content;
use crate::cosignature::Cosignature;
use crate::decoding::read_up_to;
use crate::digest::Digest;
use crate::error::ProofError;
use crate::fields::{Field, FieldBlock, trim};
use crate::header::{PROOF_HEADER, decode_header, linked_proof, proof_link};
use crate::header_list::{Headers, values};
use crate::idempotency_key::IdempotencyKey;
use crate::leaf::{Client, ResponseLeaf, key_hash};
use crate::legacy::LegacyLeaf;
use crate::note::{LogKey, SignedNote};
use crate::note_signature::NoteSignature;
use crate::pending::Pending;
use crate::policy::Policy;
use crate::replica_id::ReplicaId;
use crate::request_digest::{RequestBase, RequestParts};
use crate::request_fields::{FieldNames, RequestFields};
use crate::request_target::split_url;
use crate::tlog_proof::TlogProof;
use crate::tree;
use crate::verify_error::{FieldsMismatch, RequestMismatch, VerifyError};

/// Certified fields that proxies and gateways rightly change on the way.
const MAY_DIFFER: [&str; 2] = ["content-encoding", "vary"];

/// A response as it came from the wire, without framing.
#[derive(Debug, Clone, Copy)]
pub struct ReceivedResponse<'a> {
    /// The status code.
    pub status: u16,
    /// The header fields.
    pub headers: Headers<'a>,
    /// The content, still encoded if `Content-Encoding` says so.
    pub body: &'a [u8],
}

impl ReceivedResponse<'_> {
    /// All lines of `Content-Encoding` as one list; empty if there are none.
    pub fn codings(&self) -> String {
        let lines: Vec<&[u8]> = values(self.headers, "content-encoding").collect();
        String::from_utf8(lines.join(&b", "[..])).unwrap_or_default()
    }
}

/// The request that the verifier itself sent.
#[derive(Debug, Clone, Copy)]
pub struct OwnRequest<'a> {
    /// The method.
    pub method: &'a str,
    /// The URL or the absolute path.
    pub url: &'a str,
    /// The header fields sent.
    pub headers: Headers<'a>,
    /// Whether more fields may have been sent than the verifier knows, as by a browser or curl.
    pub partial: bool,
    /// The content, empty if there was none.
    pub body: &'a [u8],
    /// The idempotency key sent; none if the gateway was left to make one.
    pub key: Option<&'a IdempotencyKey>,
    /// Who signed the request.
    pub client: Client,
}

impl<'a> OwnRequest<'a> {
    /// What its digests are made of, under the key that it was sent with.
    /// `content` stands in for the digest of its body.
    pub(crate) fn parts(
        &self,
        key: &'a IdempotencyKey,
        content: Option<Digest>,
    ) -> Result<RequestParts<'a>, ProofError> {
        let (path, query) = split_url(self.url).ok_or_else(|| ProofError::Target {
            target: self.url.to_owned(),
        })?;
        Ok(RequestParts {
            method: self.method,
            path,
            query,
            key,
            content: content.unwrap_or_else(|| Digest::of(self.body)),
            headers: self.headers,
        })
    }
}

/// How old an answer may be.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MaxAge {
    /// The verifier's clock, in milliseconds since 1970.
    pub now_ms: u64,
    /// The largest age allowed, in milliseconds.
    pub max_age_ms: u64,
}

/// The largest checkpoint seen before, and the proof that one tree continues the other.
#[derive(Debug, Clone, Copy)]
pub struct SeenCheckpoint<'a> {
    /// What was seen.
    pub checkpoint: &'a Checkpoint,
    /// The RFC 6962 consistency proof from the smaller to the larger of the two trees.
    pub path: &'a [Digest],
}

/// What a verifier knows and demands besides the policy; each is optional.
#[derive(Debug, Clone, Copy, Default)]
pub struct Conditions<'a> {
    /// The own request; without it the proof may answer any request.
    pub request: Option<OwnRequest<'a>>,
    /// The proof's text, if it was fetched or stored apart from the headers.
    pub proof: Option<&'a str>,
    /// Whether the response's final URL is another than the one asked for.
    pub redirected: bool,
    /// How old the answer may be.
    pub max_age: Option<MaxAge>,
    /// What was seen before.
    pub seen: Option<SeenCheckpoint<'a>>,
}

/// What the proof says about when the answer was made.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Freshness {
    /// The own request was not given: the answer may be to any request, at the certified time.
    Unbound,
    /// The gateway chose the key: it may have answered from an earlier, equal request.
    GatewayKey,
    /// The key was the verifier's: if it is unique, the answer is younger than the request.
    OwnKey,
}

/// What the replicas certified.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Verified {
    /// The leaf: sequence, time, kind and status.
    pub leaf: ResponseLeaf,
    /// The certified header fields, sorted by name.
    pub fields: Vec<Field>,
    /// The certified body, content codings undone. Empty after [`Pending::finish`].
    pub body: Vec<u8>,
    /// The leaf's place in the log.
    pub position: u64,
    /// The cosigned tree head.
    pub checkpoint: Checkpoint,
    /// Its signature lines, which make it evidence.
    pub signatures: Vec<NoteSignature>,
    /// Who cosigned it, ascending.
    pub signers: Vec<ReplicaId>,
    /// What is known about when the answer was made.
    pub freshness: Freshness,
    /// Fields that reached the app and could not be compared with a partial own request.
    pub unchecked: FieldNames,
}

/// Verifies a response. With the own request, it counts as live, and is refused if the policy
/// [has ended](Policy::has_ended); [`verify_saved`](crate::verify_saved()) still accepts it.
///
/// # Errors
/// The first check that fails, in the order of the enum's variants.
pub fn verify(
    policy: &Policy,
    received: &ReceivedResponse<'_>,
    conditions: &Conditions<'_>,
) -> Result<Verified, VerifyError> {
    let pending = verify_head(policy, received, conditions, None)?;
    let body = check_body(pending.certified(), received)?;
    Ok(Verified {
        body,
        ..pending.into_outcome()?
    })
}

/// Verifies all but the body of a response, for bodies that are not in memory. `received.body` is
/// ignored, and [`Pending::finish`] completes the verification.
///
/// `request_content` is the SHA-256 of the own request's body. If it is given,
/// [`OwnRequest::body`] is ignored.
///
/// # Errors
/// As [`verify`], for the checks that precede that of the body.
pub fn verify_head(
    policy: &Policy,
    received: &ReceivedResponse<'_>,
    conditions: &Conditions<'_>,
    request_content: Option<Digest>,
) -> Result<Pending<Verified>, VerifyError> {
    let is_live = conditions.request.is_some();
    verify_current(policy, received, conditions, request_content, is_live)
}

/// [`verify_head`] for a live or a saved response.
pub(crate) fn verify_current(
    policy: &Policy,
    received: &ReceivedResponse<'_>,
    conditions: &Conditions<'_>,
    request_content: Option<Digest>,
    is_live: bool,
) -> Result<Pending<Verified>, VerifyError> {
    let proof = read_proof(received, conditions)?;
    let signers = check_signatures(policy, &proof.note)?;
    if is_live {
        check_live(policy)?;
    }
    let leaf = check_leaf(policy, &proof)?;
    let block = check_block(&leaf, &proof.fields)?;
    if conditions.redirected {
        return Err(VerifyError::Redirected);
    }
    let (freshness, unchecked) = match &conditions.request {
        None => (Freshness::Unbound, FieldNames::default()),
        Some(own) => check_request(
            own,
            request_content,
            received,
            &leaf,
            block.request_fields(),
        )?,
    };
    check_status(leaf.status, received)?;
    check_fields(&proof_link(&leaf), block.fields(), received.headers)?;
    let certified = Content {
        length: leaf.content_length,
        digest: leaf.content,
    };
    let checkpoint = proof.note.checkpoint;
    let current = check_age(leaf.time_ms, conditions.max_age)
        .and_then(|()| check_continuity(&checkpoint, conditions.seen));
    let (fields, position) = (block.fields().to_vec(), proof.index);
    let verified = Verified {
        leaf,
        fields,
        body: Vec::new(),
        position,
        checkpoint,
        signatures: proof.note.signatures,
        signers,
        freshness,
        unchecked,
    };
    Ok(Pending::new(certified, current.map(|()| verified)))
}

pub(crate) fn read_proof(
    received: &ReceivedResponse<'_>,
    conditions: &Conditions<'_>,
) -> Result<TlogProof, VerifyError> {
    let refused = |cause| VerifyError::ProofFormat { cause };
    if let Some(text) = conditions.proof {
        return TlogProof::parse(text).map_err(refused);
    }
    let headers: Vec<&[u8]> = values(received.headers, PROOF_HEADER).collect();
    match headers[..] {
        [] => {
            // The gateway's stands behind the app's.
            let link = values(received.headers, "link").filter_map(linked_proof);
            Err(VerifyError::NoProof {
                link: link.last().map(str::to_owned),
            })
        }
        [value] => decode_header(value)
            .and_then(|text| TlogProof::parse(&text))
            .map_err(refused),
        _ => Err(refused(ProofError::RepeatedHeader {
            count: headers.len(),
        })),
    }
}

pub(crate) fn check_signatures(
    policy: &Policy,
    note: &SignedNote,
) -> Result<Vec<ReplicaId>, VerifyError> {
    let checkpoint = &note.checkpoint;
    if &checkpoint.origin != policy.origin() {
        let (policy, proof) = (policy.origin().clone(), checkpoint.origin.clone());
        return Err(VerifyError::Origin { policy, proof });
    }
    let mut lines = note.signatures.iter();
    let log = lines.next();
    let is_of_log = |line: &NoteSignature| {
        let verifies = || LogKey::derive(policy.origin()).verifies(line, checkpoint);
        policy.claimed(line).is_none() && policy.checked().check(checkpoint, line, verifies)
    };
    if !log.is_some_and(is_of_log) {
        let name = log.map_or_default(|line| line.name.clone());
        return Err(VerifyError::Signature { name });
    }
    let (lines, needed, mut signers) = (lines.as_slice(), policy.quorum(), Vec::new());
    for line in lines {
        // The line of an unknown key says nothing; it is missing in the count below.
        let Some(key) = policy.claimed(line) else {
            continue;
        };
        let bytes = line.bytes.as_slice().try_into().ok();
        let cosignature = bytes.and_then(Cosignature::from_bytes);
        let valid = |cosigned: Cosignature| cosigned.verify(key.public_key(), checkpoint).is_ok();
        if !policy
            .checked()
            .check(checkpoint, line, || cosignature.is_some_and(valid))
        {
            return Err(VerifyError::Signature {
                name: line.name.clone(),
            });
        }
        signers.push(key.replica());
    }
    let ascending = signers.is_sorted_by(|left, right| left < right);
    if ascending && signers.len() == needed && lines.len() == needed {
        return Ok(signers);
    }
    signers.sort_unstable();
    signers.dedup();
    Err(VerifyError::Quorum {
        found: signers.len(),
        lines: lines.len(),
        needed,
    })
}

/// The lost members of an epoch can run again, and certify writes that the service never sees.
pub(crate) fn check_live(policy: &Policy) -> Result<(), VerifyError> {
    if policy.has_ended() {
        let origin = policy.origin().clone();
        return Err(VerifyError::Ended { origin });
    }
    Ok(())
}

fn check_leaf(policy: &Policy, proof: &TlogProof) -> Result<ResponseLeaf, VerifyError> {
    let leaf = parse_leaf(policy, &proof.leaf)?;
    check_inclusion(proof).map(|()| leaf)
}

pub(crate) fn parse_leaf(policy: &Policy, text: &str) -> Result<ResponseLeaf, VerifyError> {
    let leaf = ResponseLeaf::parse(text).map_err(|cause| {
        let legacy = LegacyLeaf::parse(text).is_ok();
        let cause = if legacy {
            ProofError::LegacyFormat
        } else {
            cause
        };
        VerifyError::Leaf { cause }
    })?;
    let (expected, found) = (
        policy.origin().service().to_owned(),
        leaf.service.to_string(),
    );
    if found != expected {
        let cause = ProofError::ForeignOrigin { expected, found };
        return Err(VerifyError::Leaf { cause });
    }
    Ok(leaf)
}

pub(crate) fn check_inclusion(proof: &TlogProof) -> Result<(), VerifyError> {
    let hash = tree::leaf_hash(proof.leaf.as_bytes());
    let (index, size, root) = (
        proof.index,
        proof.note.checkpoint.size,
        proof.note.checkpoint.root,
    );
    if tree::verify_inclusion(hash, index, size, &proof.path, root) {
        Ok(())
    } else {
        Err(VerifyError::Inclusion { index, size })
    }
}

/// The field block is read only once it is known to be the one that the leaf names.
pub(crate) fn check_block(leaf: &ResponseLeaf, block: &str) -> Result<FieldBlock, VerifyError> {
    check_block_digest(leaf.fields, block)?;
    FieldBlock::parse(block).map_err(|cause| VerifyError::Fields {
        cause: FieldsMismatch::Block { cause },
    })
}

pub(crate) fn check_block_digest(certified: Digest, block: &str) -> Result<(), VerifyError> {
    let received = Digest::of(block.as_bytes());
    if certified == received {
        return Ok(());
    }
    let cause = FieldsMismatch::Digest {
        certified,
        received,
    };
    Err(VerifyError::Fields { cause })
}

pub(crate) fn check_request(
    own: &OwnRequest<'_>,
    content: Option<Digest>,
    received: &ReceivedResponse<'_>,
    leaf: &ResponseLeaf,
    covered: &RequestFields,
) -> Result<(Freshness, FieldNames), VerifyError> {
    let (key, freshness) = check_key(own, received, leaf.key)?;
    let unchecked = check_first_digest(own, content, &key, leaf, &covered.dropped)
        .and_then(|base| check_second_digest(&base.fields, covered, own.partial))
        .map_err(|cause| VerifyError::Request { cause })?;
    Ok((freshness, unchecked))
}

pub(crate) fn check_key(
    own: &OwnRequest<'_>,
    received: &ReceivedResponse<'_>,
    certified: Digest,
) -> Result<(IdempotencyKey, Freshness), VerifyError> {
    let key = own.key.cloned().or_else(|| returned_key(received));
    let hash = key.as_ref().map(|key| key_hash(&own.client, key));
    let (Some(key), true) = (key, hash == Some(certified)) else {
        return Err(VerifyError::Key {
            certified,
            own: hash,
        });
    };
    Ok((
        key,
        own.key.map_or(Freshness::GatewayKey, |_| Freshness::OwnKey),
    ))
}

/// The key that the gateway says it made; the leaf's hash shows whether that is true.
fn returned_key(received: &ReceivedResponse<'_>) -> Option<IdempotencyKey> {
    let value = values(received.headers, "idempotency-key").next()?;
    IdempotencyKey::parse(std::str::from_utf8(value).ok()?).ok()
}

fn check_first_digest(
    own: &OwnRequest<'_>,
    content: Option<Digest>,
    key: &IdempotencyKey,
    leaf: &ResponseLeaf,
    dropped: &FieldNames,
) -> Result<RequestBase, RequestMismatch> {
    let base = own
        .parts(key, content)
        .and_then(|parts| parts.base(dropped));
    let base = base.map_err(|cause| RequestMismatch::Unbuildable { cause })?;
    if base.digest == leaf.request {
        return Ok(base);
    }
    let (certified, rebuilt) = (leaf.request, base.digest);
    Err(RequestMismatch::Digest {
        certified,
        rebuilt,
        base: base.text,
    })
}

/// Returns the fields that could not be checked.
fn check_second_digest(
    own: &RequestFields,
    certified: &RequestFields,
    partial: bool,
) -> Result<FieldNames, RequestMismatch> {
    if let Some(name) = own.names.missing_from(&certified.names) {
        return Err(RequestMismatch::Dropped { name });
    }
    let names = certified.names.clone();
    match names.missing_from(&own.names) {
        Some(_) if partial => Ok(names),
        Some(name) => Err(RequestMismatch::Added { name }),
        None if own.digest == certified.digest => Ok(FieldNames::default()),
        None => Err(RequestMismatch::Altered { names }),
    }
}

pub(crate) fn check_status(
    certified: u16,
    received: &ReceivedResponse<'_>,
) -> Result<(), VerifyError> {
    let received = received.status;
    if certified == received {
        Ok(())
    } else {
        Err(VerifyError::Status {
            certified,
            received,
        })
    }
}

/// `fields` are sorted by name.
pub(crate) fn check_fields(
    own_link: &str,
    fields: &[Field],
    headers: Headers<'_>,
) -> Result<(), VerifyError> {
    for lines in fields.chunk_by(|left, right| left.name == right.name) {
        let name = lines[0].name.as_str();
        if MAY_DIFFER.contains(&name) {
            continue;
        }
        // The link to the proof is the gateway's, and stands beside the app's links.
        let from_app = |value: &&[u8]| name != "link" || *value != own_link.as_bytes();
        let certified = lines.iter().map(|field| field.value.as_slice());
        let certified: Vec<&[u8]> = certified.filter(from_app).collect();
        let received: Vec<&[u8]> = values(headers, name).filter(from_app).collect();
        if !same_values(name, &certified, &received) {
            let (name, certified, received) =
                (name.to_owned(), shown(&certified), shown(&received));
            let cause = FieldsMismatch::Value {
                name,
                certified,
                received,
            };
            return Err(VerifyError::Fields { cause });
        }
    }
    Ok(())
}

/// Proxies may join the lines of a field (RFC 9110 §5.3), cookies excepted, and weaken an `ETag`.
fn same_values(name: &str, certified: &[&[u8]], received: &[&[u8]]) -> bool {
    if name == "set-cookie" || received.is_empty() || certified.is_empty() {
        return certified == received;
    }
    let (certified, received) = (certified.join(&b", "[..]), received.join(&b", "[..]));
    // An empty last line leaves a space at the end, which HTTP removes from a joined line.
    let (certified, received) = (trim(&certified), trim(&received));
    let weakened = name == "etag" && received.strip_prefix(b"W/") == Some(certified);
    certified == received || weakened
}

fn shown(values: &[&[u8]]) -> Vec<String> {
    values
        .iter()
        .map(|value| value.escape_ascii().to_string())
        .collect()
}

pub(crate) fn check_body(
    certified: Content,
    received: &ReceivedResponse<'_>,
) -> Result<Vec<u8>, VerifyError> {
    let raw = Content::of(received.body);
    if raw == certified {
        return Ok(received.body.to_vec());
    }
    let reader = bare_stream::undo(&received.codings(), received.body, certified.length);
    let decoded = reader.and_then(|it| read_up_to(it, certified.length));
    let decoded = decoded.filter(|body| Content::of(body) == certified);
    decoded.ok_or_else(|| certified.mismatch(raw))
}

pub(crate) fn check_age(time_ms: u64, max_age: Option<MaxAge>) -> Result<(), VerifyError> {
    let Some(MaxAge { now_ms, max_age_ms }) = max_age else {
        return Ok(());
    };
    // A verifier's clock may lag behind the replicas': a time to come is not old.
    let age_ms = now_ms.saturating_sub(time_ms);
    if age_ms <= max_age_ms {
        Ok(())
    } else {
        Err(VerifyError::Stale { age_ms, max_age_ms })
    }
}

/// The last step alone, for verifiers that fetch the path once they know the proof's checkpoint.
///
/// # Errors
/// [`VerifyError::Rollback`].
pub fn check_continuity(
    checkpoint: &Checkpoint,
    seen: Option<SeenCheckpoint<'_>>,
) -> Result<(), VerifyError> {
    let Some(SeenCheckpoint {
        checkpoint: seen,
        path,
    }) = seen
    else {
        return Ok(());
    };
    let (old, new) = if seen.size <= checkpoint.size {
        (seen, checkpoint)
    } else {
        (checkpoint, seen)
    };
    let same_log = seen.origin == checkpoint.origin;
    if same_log && tree::verify_consistency(old.size, old.root, new.size, new.root, path) {
        Ok(())
    } else {
        Err(VerifyError::Rollback {
            seen: seen.size,
            proof: checkpoint.size,
        })
    }
}
