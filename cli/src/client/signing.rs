//! Signs requests with the key of `--identity`.

use byzantine_cli_base::files::spool::{Body, SpoolError};
use byzantine_proof::{
    ClientSignatureError, FieldNames, OrderedRequest, Origin, PublicKey, SecretKey, forwarded,
};
use http::{HeaderName, HeaderValue, Request};

use super::{Client, Key};
use crate::client::request::borrowed;

/// A client's key, and the service that it signs for.
pub(super) struct Signer {
    pub(super) secret: SecretKey,
    /// The origin of the policy file or of epoch 0, so that a retry in a later epoch has the same
    /// bytes.
    pub(super) origin: Origin,
}

/// Why a request was not signed, and so not sent.
pub(crate) enum SignError {
    Invalid(ClientSignatureError),
    Unreadable(SpoolError),
}

impl Client {
    /// The public key with which it signs.
    pub(crate) fn identity(&self) -> Option<PublicKey> {
        self.signer.as_ref().map(|it| it.secret.public_key())
    }

    /// Signs every field that a gateway forwards, if the client has an identity. All attempts then
    /// send these bytes. A random key's time runs from now, when the body has been read and hashed.
    pub(crate) async fn sign(
        &self,
        request: &mut Request<Body>,
        key: &mut Key,
    ) -> Result<(), SignError> {
        let Some(Signer { secret, origin }) = &self.signer else {
            return Ok(());
        };
        let content = request.body_mut().hash().map_err(SignError::Unreadable)?;
        if key.is_fresh() {
            key.expire_from(self.service_time_ms().await);
        }
        key.quote();
        let fields = forwarded(&borrowed(request.headers()), &FieldNames::default());
        let target = request.uri().path_and_query();
        let ordered = OrderedRequest {
            method: request.method().as_str(),
            target: &target.map_or("/".into(), ToString::to_string),
            key: &key.value,
            content: content.digest,
            fields: &Vec::from_iter(fields),
        };
        let signed = ordered.sign(secret, origin).map_err(SignError::Invalid)?;
        for (name, value) in signed {
            let field = HeaderName::try_from(name)
                .ok()
                .zip(HeaderValue::try_from(value).ok());
            let (name, value) = field.expect("it was a header field, or is printable ASCII");
            request.headers_mut().insert(name, value);
        }
        Ok(())
    }
}
