//! The HTTP request that the app receives for an ordered one.

mod legacy;

use byzantine_base::message::idempotency::KEY_HEADER;
use byzantine_base::message::legacy::migrated::MigratedCall;
use byzantine_base::message::request::RequestRules;
use byzantine_behavior::Feature;
use byzantine_consensus::{
    Execution, ExecutionItem, Judgement, Place, Request, RequestId, UnixMicros,
};
use byzantine_proof::{CLIENT_HEADER, Digest, SCHEDULE_HEADER};
use http::{HeaderName, HeaderValue, header};

use crate::determinism::{Inputs, Moment};

const TIME: HeaderName = HeaderName::from_static("byzantine-time");
const KEY: HeaderName = HeaderName::from_static(KEY_HEADER);
const SEED: HeaderName = HeaderName::from_static("byzantine-seed");
const ORDINAL: HeaderName = HeaderName::from_static("byzantine-ordinal");

/// The most characters of a path, or of the place of a difference, in a message.
const SHOWN: usize = 120;

/// About how many fields the sidecar adds to a request.
const OWN_FIELDS: usize = 10;

/// What replicas tell the app besides the request; equal on all of them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Stamp {
    time: UnixMicros,
    /// Anybody can compute it from the log.
    public_seed: Digest,
    ordinal: u64,
}

impl Stamp {
    /// For the item at `place` of a batch, which is call number `ordinal`.
    pub(crate) fn of_call(batch: &Execution, place: Place, ordinal: u64) -> Self {
        Self {
            time: batch.times.of(ordinal),
            ..Self::new(batch.batch, place, ordinal)
        }
    }

    /// For a call that has the time of its `place`.
    pub(crate) fn new(batch: Digest, place: Place, ordinal: u64) -> Self {
        let index = place.index.to_be_bytes();
        Self {
            time: place.time.micros(),
            public_seed: Digest::tagged("byzantine-seed/v1", &[batch.as_bytes(), &index]),
            ordinal,
        }
    }

    /// For a call that is in no batch.
    pub(crate) const fn given(time: UnixMicros, public_seed: Digest, ordinal: u64) -> Self {
        Self {
            time,
            public_seed,
            ordinal,
        }
    }

    /// Rule 50: for an unordered read. The ordinal 0 tells the app to store nothing.
    pub(crate) fn of_read(id: RequestId, place: Place) -> Self {
        let sequence = place.sequence.0.to_be_bytes();
        Self {
            time: place.time.micros(),
            public_seed: Digest::tagged("byzantine-read-seed/v1", &[&sequence, id.0.as_bytes()]),
            ordinal: 0,
        }
    }

    /// What an unmodified app sees of them.
    pub(crate) fn moment(&self, inputs: &Inputs) -> Moment {
        inputs.moment(self.time, &self.public_seed)
    }

    /// The request, with framing, `Host` and stamps of our own. `None` when it is no HTTP request,
    /// which canonical ones always are.
    pub(crate) fn request<B>(
        &self,
        inputs: &Inputs,
        rules: &RequestRules,
        fixed_host: &str,
        request: &Request,
        body: B,
    ) -> Option<http::Request<B>> {
        if let Some(call) = MigratedCall::of(request) {
            return self.migrated_request(&call, request, body);
        }
        let key = rules.key_field(request)?;
        let mut builder = http::Request::builder()
            .method(request.method.as_str())
            .uri(request.target.as_str());
        let fields = OWN_FIELDS + request.headers.len();
        builder.headers_mut()?.try_reserve(fields).ok()?;
        // First: by it an unmodified app is seen to read a request.
        builder = builder.header(TIME, self.time.millis().0);
        for (name, value) in rules.site_fields(request, fixed_host) {
            builder = builder.header(HeaderName::from_static(name), value);
        }
        let mut seed = [0; 64];
        hex::encode_to_slice(inputs.seed(&self.public_seed), &mut seed).ok()?;
        builder = builder
            .header(
                header::ACCEPT_ENCODING,
                HeaderValue::from_static("identity"),
            )
            .header(KEY, key)
            .header(SEED, &seed[..])
            .header(ORDINAL, self.ordinal);
        if let Some(client) = rules.signatures().client(request) {
            builder = builder.header(CLIENT_HEADER, client);
        }
        if let Some(tick) = request.tick() {
            builder = builder.header(SCHEDULE_HEADER, tick.to_string());
        }
        for (name, value) in rules.app_fields(request) {
            let name = HeaderName::from_bytes(name.as_bytes()).ok()?;
            builder = builder.header(name, HeaderValue::from_bytes(value).ok()?);
        }
        if request.body.length() == 0
            && rules.has(Feature::LengthWithoutBody)
            && expects_content(&request.method)
        {
            builder = builder.header(header::CONTENT_LENGTH, 0);
        }
        builder.body(body).ok()
    }
}

/// Whether a request states its length even when it has no content (RFC 9110 §8.6).
fn expects_content(method: &str) -> bool {
    matches!(method, "POST" | "PUT" | "PATCH")
}

/// The call's number, if the item is a call.
pub(crate) const fn ordinal(item: &ExecutionItem) -> Option<u64> {
    match item.judgement {
        Judgement::Call(ordinal) => Some(ordinal),
        Judgement::Reused(..) | Judgement::Late => None,
    }
}

/// The method and path of a call, safe to print.
pub(crate) fn summary(item: &ExecutionItem) -> String {
    let path = item.request.target.split('?').next().unwrap_or_default();
    format!("{} {}", item.request.method, shown(path))
}

/// The beginning of `text`, without control characters.
pub(crate) fn shown(text: &str) -> String {
    let printable = |letter: char| if letter.is_control() { '?' } else { letter };
    byzantine_status::inert(&text.chars().take(SHOWN).map(printable).collect::<String>())
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use byzantine_consensus::{Body, Sequence, UnixMillis};

    use super::*;

    #[test]
    fn the_app_is_told_time_seed_and_ordinal() {
        let batch = Digest::of(b"batch");
        let place = |index| Place {
            sequence: Sequence(3),
            index,
            time: UnixMillis(1234),
            until: UnixMillis(0),
        };
        let request = Request {
            method: "POST".into(),
            target: "/a?b".into(),
            headers: vec![("x-a".into(), b"1".to_vec())],
            body: Body::of(Bytes::from_static(b"body")),
            key: "a\"b".into(),
        };
        let stamp = Stamp::new(batch, place(1), 9);
        let (inputs, body) = (Inputs::headers_alone(), Bytes::from_static(b"body"));
        let rules = RequestRules::new(byzantine_proof::FieldNames::default(), 1024);
        let sent = stamp.request(&inputs, &rules, "wallet.bank", &request, body);
        let sent = sent.unwrap();
        let headers = sent.headers();
        assert_eq!(
            (sent.method().as_str(), sent.uri().to_string().as_str()),
            ("POST", "/a?b")
        );
        assert!(headers["host"] == "localhost" && headers["x-a"] == "1");
        assert_eq!(headers["idempotency-key"], "\"a\\\"b\"");
        assert!(headers["byzantine-time"] == "1234" && headers["byzantine-ordinal"] == "9");
        let public = stamp.public_seed;
        assert_eq!(headers["byzantine-seed"].len(), 64);
        assert_ne!(headers["byzantine-seed"], hex::encode(public.as_bytes()));
        assert_ne!(public, Stamp::new(batch, place(2), 9).public_seed);
    }
}
