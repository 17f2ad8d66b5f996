//! The HTTP request that the app receives when a migrated call is replayed.

use byzantine_base::message::idempotency::KEY_HEADER;
use byzantine_base::message::legacy::migrated::MigratedCall;
use byzantine_consensus::Request;
use byzantine_proof::IdempotencyKey;
use http::header;

use super::Stamp;

impl Stamp {
    /// The request exactly as release `ab6b100` sent it.
    pub(super) fn migrated_request<B>(
        &self,
        call: &MigratedCall,
        request: &Request,
        body: B,
    ) -> Option<http::Request<B>> {
        let key = IdempotencyKey::new(&request.key).ok()?;
        let mut builder = http::Request::builder()
            .method(request.method.as_str())
            .uri(request.target.as_str())
            .extension(call.clone())
            .header(header::HOST, &call.host)
            .header(header::ACCEPT_ENCODING, "identity")
            .header(KEY_HEADER, key.to_string())
            .header("byzantine-time", self.time.millis().0)
            .header("byzantine-seed", call.seed.to_string())
            .header("byzantine-ordinal", self.ordinal);
        for (name, value) in request.fields() {
            builder = builder.header(name, value.as_slice());
        }
        builder.body(body).ok()
    }
}
