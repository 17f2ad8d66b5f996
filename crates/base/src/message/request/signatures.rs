//! Client signatures at the HTTP edge: which fields of a signed request are ordered, whether its
//! signature is valid, and what the app is told.

use std::collections::BTreeSet;
use std::sync::Arc;

use byzantine_consensus::Request;
use byzantine_proof::{
    CLIENT_HEADER, ClientSignatureError, Digest, FieldNames, Headers, Origin, SignatureInput,
    forwarded,
};

use super::read_as;
use crate::message::problem::{Problem, ProblemKind};
use crate::message::signature_cache;

/// Without these a request means something else, so they are refused instead of dropped.
const MUST_BE_COVERED: [&str; 2] = ["authorization", "content-type"];

type Fields = Vec<(String, Vec<u8>)>;

/// `spec.http.clientSignatures`, and the origins for which clients may sign.
#[derive(Debug, Clone, Default)]
pub struct ClientSignatures {
    enabled: bool,
    origins: Arc<BTreeSet<String>>,
}

impl ClientSignatures {
    /// `origins` are those of all epochs so far.
    pub fn new<'a>(enabled: bool, origins: impl IntoIterator<Item = &'a Origin>) -> Self {
        let origins = Arc::new(origins.into_iter().map(Origin::to_string).collect());
        Self { enabled, origins }
    }

    /// Returns a copy with the same origins, and with signatures turned on or off.
    pub(crate) fn switched(&self, enabled: bool) -> Self {
        let origins = Arc::clone(&self.origins);
        Self { enabled, origins }
    }

    /// The key of the client that signed a request, in base64.
    ///
    /// The core has verified every call already. But a replica that was started with the wrong
    /// setting replays calls that nobody verified, and these must not get a client's name.
    pub fn client(&self, request: &Request) -> Option<String> {
        self.verify(request).ok().flatten()
    }

    /// What an ordered request's key is remembered under, if that is not the anonymous hash.
    pub fn signer_key_hash(&self, request: &Request) -> Option<Digest> {
        self.enabled.then(|| request.signer_key_hash()).flatten()
    }

    /// Whether an ordered request claims a signature that counts.
    pub(super) fn applies_to(&self, request: &Request) -> bool {
        self.enabled && !matches!(SignatureInput::of(request.fields()), Ok(None))
    }

    /// The fields to order if the request is signed. Uncovered fields are dropped. Covered ones are
    /// needed to verify, even if the service keeps them from its app.
    pub(super) fn select(&self, sent: Headers<'_>) -> Result<Option<Fields>, Problem> {
        if sent.iter().all(|(name, _)| *name != "signature-input") {
            return Ok(None);
        }
        let all = Vec::from_iter(forwarded(sent, &FieldNames::default()));
        let input = match SignatureInput::of(&all) {
            Ok(Some(input)) if self.enabled => input,
            Err(error) if self.enabled => return Err(invalid(&error)),
            // It would run anonymously now, and a second time if it is retried once they are on.
            Ok(Some(input)) if self.origins.contains(input.tag()) => return Err(disabled()),
            _ => return Ok(None),
        };
        let kept = |name: &str| input.includes_field(name) || MUST_BE_COVERED.contains(&name);
        Ok(Some(all.iter().filter(|it| kept(&it.0)).cloned().collect()))
    }

    /// Rule 11: a gateway refuses what would make no leaf.
    pub(super) fn check(&self, request: &Request) -> Result<(), Problem> {
        self.verify(request).map(drop).map_err(|it| invalid(&it))
    }

    /// Whether an app could read this field as `Byzantine-Client`.
    pub(super) fn is_lookalike(&self, name: &str) -> bool {
        self.enabled && read_as(name) == CLIENT_HEADER
    }

    fn verify(&self, request: &Request) -> Result<Option<String>, ClientSignatureError> {
        if !self.enabled {
            return Ok(None);
        }
        let signature = request.client_signature(|tag| self.origins.contains(tag))?;
        let verified = signature.map(|it| signature_cache::verify(&it).map(|()| it.client()));
        verified.transpose()
    }
}

fn invalid(error: &ClientSignatureError) -> Problem {
    let detail = format!("The request was not run: {error}.");
    Problem::new(ProblemKind::InvalidSignature, detail)
}

fn disabled() -> Problem {
    let detail = "The request is signed for this service, which does not verify client signatures. \
                  This gateway did not run it.";
    Problem::new(ProblemKind::SignaturesDisabled, detail)
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use byzantine_consensus::Body;
    use byzantine_proof::SecretKey;

    use super::super::RequestRules;
    use super::*;

    const KEY: &str = "until-1800000000000-a";

    fn origin() -> Origin {
        Origin::parse("a.b.c/0-00").unwrap()
    }

    fn ada() -> SecretKey {
        SecretKey::from_seed(&[1; 32])
    }

    fn rules(enabled: bool) -> RequestRules {
        let rules = RequestRules::new(FieldNames::new(["x-dropped"]).unwrap(), 100);
        rules.signing(ClientSignatures::new(enabled, [&origin()]))
    }

    fn signed(covered: &[&str], origin: &Origin) -> Request {
        let field = |name: &&str| ((*name).to_owned(), b"1".to_vec());
        let request = Request {
            method: "POST".into(),
            target: "/a".into(),
            headers: covered.iter().map(field).collect(),
            body: Body::of(Bytes::new()),
            key: KEY.into(),
        };
        request.signed(&ada(), origin).unwrap()
    }

    /// What a gateway makes of a request to which these fields were added.
    fn sent(rules: &RequestRules, request: &Request, added: &[&str]) -> Result<Request, Problem> {
        let mut builder = http::Request::post("/a").header("idempotency-key", format!("\"{KEY}\""));
        for (name, value) in request.fields() {
            builder = builder.header(name, value.as_slice());
        }
        let builder = added.iter().fold(builder, |it, name| it.header(*name, "2"));
        rules.canonicalise(&builder.body(()).unwrap().into_parts().0, Bytes::new())
    }

    fn for_app<'a>(rules: &'a RequestRules, request: &'a Request) -> Vec<&'a str> {
        rules.app_fields(request).map(|it| it.0.as_str()).collect()
    }

    #[test]
    fn uncovered_fields_are_dropped_and_dropped_ones_are_verified_but_hidden() {
        let (rules, own) = (
            rules(true),
            signed(&["x-a", "x-dropped", "x-retry-count"], &origin()),
        );
        let ordered = sent(&rules, &own, &["cookie", "byzantine-client"]).unwrap();
        assert_eq!(ordered.identity(), own.identity());
        let visible = ["content-digest", "signature", "signature-input", "x-a"];
        assert_eq!(for_app(&rules, &ordered), visible);
        let certified = rules.check(&ordered).unwrap().fields.names;
        assert_eq!(certified.iter().collect::<Vec<_>>(), visible);
        let client = rules.signatures().client(&ordered);
        assert_eq!(client, Some(ada().public_key().to_base64()));
    }

    #[test]
    fn no_gateway_chooses_the_address_of_a_signed_request() {
        let (rules, own) = (rules(true), signed(&[], &origin()));
        let (head, ()) = http::Request::post("/a").body(()).unwrap().into_parts();
        let local = rules.canonicalise(&head, Bytes::new()).unwrap();
        let forged = own.clone().with_context(local.context().unwrap().to_vec());
        for request in [sent(&rules, &own, &[]).unwrap(), forged] {
            let address = ("x-forwarded-for", "192.88.99.1".to_owned());
            assert!(rules.site_fields(&request, "").contains(&address));
        }
    }

    #[test]
    fn a_signed_deadline_is_verified_and_hidden_and_an_unsigned_one_may_change() {
        let rules = rules(true);
        let own = signed(&["grpc-timeout"], &origin());
        let ordered = sent(&rules, &own, &["x-request-timeout"]).unwrap();
        assert_eq!(ordered.identity(), own.identity());
        let visible = ["content-digest", "signature", "signature-input"];
        assert_eq!(for_app(&rules, &ordered), visible);
        assert!(rules.signatures().client(&ordered).is_some());
        let altered = sent(&rules, &own, &["grpc-timeout"]).unwrap_err();
        assert_eq!(altered.kind, ProblemKind::InvalidSignature);
    }

    #[test]
    fn an_uncovered_credential_or_type_and_an_altered_field_get_401() {
        let own = signed(&["x-a"], &origin());
        for (added, cause) in [
            ("authorization", "must cover `authorization`"),
            ("content-type", "must cover `content-type`"),
            ("x-a", "does not match"),
        ] {
            let problem = sent(&rules(true), &own, &[added]).unwrap_err();
            assert_eq!(problem.kind, ProblemKind::InvalidSignature);
            assert!(problem.detail.contains(cause), "{problem:?}");
        }
    }

    #[test]
    fn with_the_setting_off_only_a_request_that_is_signed_for_this_service_is_refused() {
        let rules = rules(false);
        let own = signed(&[], &origin());
        let problem = sent(&rules, &own, &[]).unwrap_err();
        assert_eq!(problem.kind, ProblemKind::SignaturesDisabled);
        assert!(rules.check(&own).is_ok(), "a stored one replays");
        assert_eq!(rules.signatures().client(&own), None);
        assert_eq!(rules.signatures().signer_key_hash(&own), None);

        let foreign = signed(&[], &Origin::parse("elsewhere").unwrap());
        let ordered = sent(&rules, &foreign, &["x-b"]).unwrap();
        assert!(for_app(&rules, &ordered).contains(&"x-b"));
    }

    #[test]
    fn a_call_that_nobody_verified_gets_no_client() {
        let mut forged = signed(&[], &origin());
        forged.target.push('b');
        assert_eq!(rules(true).signatures().client(&forged), None);
    }

    #[test]
    fn no_spelling_of_the_client_header_reaches_the_app() {
        let mut anonymous = signed(&[], &origin());
        anonymous.headers.clear();
        for enabled in [false, true] {
            let (rules, usual) = (rules(enabled), ["byzantine-client", "byzantine_client"]);
            let ordered = sent(&rules, &anonymous, &usual).unwrap();
            assert_eq!(for_app(&rules, &ordered), [""; 0]);
        }
        let problem = sent(&rules(true), &anonymous, &["byzantine.client"]).unwrap_err();
        assert_eq!(problem.kind, ProblemKind::InvalidHeader);
    }
}
