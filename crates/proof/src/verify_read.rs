//! The verification of an unordered read, in the order of `docs/proof-format.md`.
//!
//! Such a response is in no log, and is current only because the verifier drew the key. So a
//! verifier accepts it only for its own request, and only if that asked for it.

use crate::content::Content;
use crate::error::ProofError;
use crate::fields::Field;
use crate::header::{decode_header, proof_link};
use crate::header_list::values;
use crate::leaf::ResponseLeaf;
use crate::pending::Pending;
use crate::policy::Policy;
use crate::read_proof::{READ_HEADER, READ_PROOF_HEADER, ReadProof, read_statement};
use crate::replica_id::ReplicaId;
use crate::request_fields::FieldNames;
use crate::tree::leaf_hash;
use crate::verify::{
    Conditions, OwnRequest, ReceivedResponse, check_age, check_block, check_body, check_fields,
    check_live, check_request, check_status, parse_leaf,
};
use crate::verify_error::VerifyError;

/// What the replicas signed for an unordered read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VerifiedRead {
    /// The leaf: the sequence after which the read ran, its time, and the status.
    pub leaf: ResponseLeaf,
    /// The signed header fields, sorted by name.
    pub fields: Vec<Field>,
    /// The signed body, content codings undone. Empty after [`Pending::finish`].
    pub body: Vec<u8>,
    /// Who signed, ascending.
    pub signers: Vec<ReplicaId>,
    /// Fields that reached the app and could not be compared with a partial own request.
    pub unchecked: FieldNames,
}

/// Verifies the response to a request with `Byzantine-Read: 1` and a key that was never sent
/// before. Use [`verify`](crate::verify) if it has no `Byzantine-Read-Proof`: the gateway has then
/// ordered the request. [`Conditions::seen`] is ignored.
///
/// # Errors
/// The first check that fails; [`VerifyError::NoProof`] if the request did not ask for this proof.
pub fn verify_read(
    policy: &Policy,
    received: &ReceivedResponse<'_>,
    conditions: &Conditions<'_>,
) -> Result<VerifiedRead, VerifyError> {
    let pending = verify_read_head(policy, received, conditions)?;
    let body = check_body(pending.certified(), received)?;
    Ok(VerifiedRead {
        body,
        ..pending.into_outcome()?
    })
}

/// Rule 52: verifies all but the body, as [`verify_head`](crate::verify_head) does.
///
/// # Errors
/// As [`verify_read`], for the checks that precede that of the body.
pub fn verify_read_head(
    policy: &Policy,
    received: &ReceivedResponse<'_>,
    conditions: &Conditions<'_>,
) -> Result<Pending<VerifiedRead>, VerifyError> {
    let own = conditions.request.as_ref().filter(|it| has_asked(it));
    let own = own.ok_or(VerifyError::NoProof { link: None })?;
    let proof = proof_of(received, conditions)?;
    let signers = check_signatures(policy, &proof)?;
    check_live(policy)?;
    let leaf = parse_leaf(policy, &proof.leaf)?;
    let block = check_block(&leaf, &proof.fields)?;
    if conditions.redirected {
        return Err(VerifyError::Redirected);
    }
    let (_, unchecked) = check_request(own, None, received, &leaf, block.request_fields())?;
    check_status(leaf.status, received)?;
    check_fields(&proof_link(&leaf), block.fields(), received.headers)?;
    let certified = Content {
        length: leaf.content_length,
        digest: leaf.content,
    };
    let verified = check_age(leaf.time_ms, conditions.max_age).map(|()| VerifiedRead {
        leaf,
        fields: block.fields().to_vec(),
        body: Vec::new(),
        signers,
        unchecked,
    });
    Ok(Pending::new(certified, verified))
}

fn has_asked(own: &OwnRequest<'_>) -> bool {
    matches!(own.method, "GET" | "HEAD")
        && own.key.is_some()
        && values(own.headers, READ_HEADER).eq([&b"1"[..]])
}

fn proof_of(
    received: &ReceivedResponse<'_>,
    conditions: &Conditions<'_>,
) -> Result<ReadProof, VerifyError> {
    let headers: Vec<&[u8]> = values(received.headers, READ_PROOF_HEADER).collect();
    let parsed = match (conditions.proof, &headers[..]) {
        (Some(text), _) => ReadProof::parse(text),
        (None, []) => return Err(VerifyError::NoProof { link: None }),
        (None, [value]) => decode_header(value).and_then(|text| ReadProof::parse(&text)),
        (None, all) => Err(ProofError::RepeatedHeader { count: all.len() }),
    };
    parsed.map_err(|cause| VerifyError::ProofFormat { cause })
}

fn check_signatures(policy: &Policy, proof: &ReadProof) -> Result<Vec<ReplicaId>, VerifyError> {
    if proof.origin != *policy.origin() {
        let (policy, proof) = (policy.origin().clone(), proof.origin.clone());
        return Err(VerifyError::Origin { policy, proof });
    }
    let hash = leaf_hash(proof.leaf.as_bytes());
    let (statement, mut signers) = (read_statement(&proof.origin, hash), Vec::new());
    for (replica, signature) in &proof.signatures {
        // The line of an unknown replica says nothing; it is missing in the count below.
        let Some(key) = policy.cosigners().get(usize::from(replica.0)) else {
            continue;
        };
        let checked = key
            .public_key()
            .verify_strict(statement.as_bytes(), signature);
        checked.map_err(|_| VerifyError::Signature {
            name: key.name().to_owned(),
        })?;
        signers.push(*replica);
    }
    let (lines, needed) = (proof.signatures.len(), policy.quorum());
    if signers.is_sorted_by(|left, right| left < right) && [signers.len(), lines] == [needed; 2] {
        return Ok(signers);
    }
    signers.sort_unstable();
    signers.dedup();
    Err(VerifyError::Quorum {
        found: signers.len(),
        lines,
        needed,
    })
}
