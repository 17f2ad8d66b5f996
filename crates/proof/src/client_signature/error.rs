//! Why a signed request is not valid.

/// The rule that a signed request breaks. Names and tags in it are printable ASCII.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
#[allow(missing_docs, reason = "the messages say it")]
pub enum ClientSignatureError {
    #[error(
        "Signature-Input must hold only the member `byzantine`, serialized as RFC 9651 does, with \
         distinct lower-case components that have no parameters"
    )]
    Input,
    #[error(
        "the signature parameter `{name}` is repeated, has the wrong type, or is not one of keyid, \
         tag, alg, created, expires and nonce"
    )]
    Parameter { name: String },
    #[error("`keyid` must be the 32 bytes of the Ed25519 public key in padded base64")]
    KeyId,
    #[error("`alg` must be \"ed25519\" or absent")]
    Algorithm,
    #[error("`tag` is \"{tag}\", but must be the origin in this service's policy")]
    Tag { tag: String },
    #[error("the signature must cover `{name}`")]
    Uncovered { name: String },
    #[error(
        "the signature covers `{name}`, which the request lacks or which gateways never forward"
    )]
    Absent { name: String },
    #[error("the header fields are not sorted by name, one line each")]
    Unsorted,
    #[error("the Idempotency-Key of a signed request must have the form until-<13 digits>-<text>")]
    NoExpiry,
    #[error("`expires` is earlier than the expiry in the Idempotency-Key")]
    Expires,
    #[error("the target of a signed request cannot end with an empty query; remove the `?`")]
    EmptyQuery,
    #[error("Content-Digest must have the sha-256 of the body")]
    Content,
    #[error("Signature must hold only the member `byzantine`, with 64 bytes in padded base64")]
    Signature,
    #[error("`keyid` is not a valid Ed25519 public key, or is a weak one")]
    WeakKey,
    #[error(
        "the signature does not match: the request was altered or signed with another key, or its \
         Idempotency-Key was signed without double quotes"
    )]
    Mismatch,
}
