//! Who sent a request, in a configuration that verifies client signatures.

use crate::{Context, Digest, KnownRequest, World};

/// Whose request it is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Sender {
    Anonymous,
    /// The holder of the key that the request names.
    Signer,
    /// The request names a key whose holder did not sign exactly this, for this service.
    Forger,
}

impl Sender {
    /// Rule 11: verifies the signature of a request, if it has one.
    pub(crate) fn of(cx: &Context, request: &KnownRequest, world: &mut dyn World) -> Self {
        if !cx.members.client_signatures {
            return Self::Anonymous;
        }
        let is_origin = |tag: &str| cx.members.has_origin(tag);
        match request.decoded().client_signature(is_origin) {
            Ok(None) => Self::Anonymous,
            Ok(Some(signature)) if world.verifies(&signature) => Self::Signer,
            _ => Self::Forger,
        }
    }
}

/// Rule 11: what a request's key is remembered under in this configuration.
pub(crate) fn key_hash(cx: &Context, request: &KnownRequest) -> Digest {
    let signed = cx.members.client_signatures.then(|| request.decoded());
    let own = signed.and_then(|it| it.signer_key_hash());
    own.unwrap_or(request.key_hash)
}
