//! One try at one gateway.

use std::time::Duration;

use bytes::Bytes;
use byzantine_proof::{
    Conditions, IdempotencyKey, OwnRequest, PROOF_HEADER, ReceivedResponse, Verified, VerifyError,
    encode_header, verify,
};
use http::{Request, Response};

use super::refusal::{Refusal, is_refusal};
use super::{Certified, Client, Failure, Gateway, Key};
use crate::http_client::{document, header};
use crate::instant::max_age;
use crate::request::borrowed;

/// What a gateway's own error says at most in a report.
const LONGEST_DETAIL: usize = 300;

impl Client {
    pub(super) async fn attempt(
        &self,
        gateway: &Gateway,
        request: &Request<Bytes>,
        key: &Key,
    ) -> Result<Certified, Failure> {
        let outgoing = addressed(request.clone(), gateway, key);
        let incoming = self.http.send(&outgoing, *self.options.timeout).await;
        let incoming = incoming.map_err(Failure::unanswered)?;
        let inline = incoming.headers().get(PROOF_HEADER);
        let mut proof = inline.map(|it| it.as_bytes().to_vec()).unwrap_or_default();
        let mut result = self.verify(&outgoing, &key.value, &incoming, None);
        if let Err(VerifyError::NoProof { link: Some(link) }) = &result {
            let text = self.fetch(gateway, link).await?;
            let text = text.ok_or_else(|| Failure::unanswered("the linked proof was not found"))?;
            proof = encode_header(&text).into_bytes();
            result = self.verify(&outgoing, &key.value, &incoming, Some(&text));
        }
        let verified = result.map_err(|error| match error {
            VerifyError::NoProof { link: None } if is_refusal(incoming.status()) => {
                refused(&incoming)
            }
            VerifyError::NoProof { link: None } if is_own_error(&incoming) => own_error(&incoming),
            error => error.into(),
        })?;
        self.follow(gateway, &verified).await?;
        Ok(Certified { verified, proof })
    }

    fn verify(
        &self,
        outgoing: &Request<Bytes>,
        key: &IdempotencyKey,
        incoming: &Response<Bytes>,
        proof: Option<&str>,
    ) -> Result<Verified, VerifyError> {
        let (sent, received) = (borrowed(outgoing.headers()), borrowed(incoming.headers()));
        let url = outgoing.uri().to_string();
        let request = OwnRequest {
            method: outgoing.method().as_str(),
            url: &url,
            headers: &sent,
            partial: false,
            body: outgoing.body(),
            key: Some(key),
            client: byzantine_proof::Client::Anonymous,
        };
        let response = ReceivedResponse {
            status: incoming.status().as_u16(),
            headers: &received,
            body: incoming.body(),
        };
        let conditions = Conditions {
            request: Some(request),
            proof,
            redirected: false,
            max_age: self.options.max_age.map(max_age),
            seen: None,
        };
        verify(&self.policy, &response, &conditions)
    }

    /// A text that a gateway serves; `None` where it says that it has none.
    pub(super) async fn fetch(
        &self,
        gateway: &Gateway,
        target: &str,
    ) -> Result<Option<String>, Failure> {
        let url = gateway.url(target);
        let incoming = self.http.get(&url, *self.options.timeout).await;
        let incoming = incoming.map_err(Failure::unanswered)?;
        match incoming.status().as_u16() {
            200 => Ok(Some(String::from_utf8_lossy(incoming.body()).into_owned())),
            404 => Ok(None),
            _ => Err(own_error(&incoming)),
        }
    }
}

fn addressed(mut request: Request<Bytes>, gateway: &Gateway, key: &Key) -> Request<Bytes> {
    let target = request.uri().path_and_query();
    *request.uri_mut() = gateway.url(&target.map_or("/".into(), ToString::to_string));
    request
        .headers_mut()
        .insert("idempotency-key", key.spelling.clone());
    request
}

/// An error of the gateway itself: it says what happened and has no proof.
fn is_own_error(incoming: &Response<Bytes>) -> bool {
    incoming.status().as_u16() >= 400
        && header(incoming, "content-type") == Some("application/problem+json")
}

/// The texts of a problem document, shortened; empty ones where it has none.
fn problem_texts(incoming: &Response<Bytes>) -> [String; 4] {
    let document: serde_json::Value = document(incoming).unwrap_or_default();
    ["type", "title", "detail", "nextStep"].map(|name| {
        let text = document[name].as_str().unwrap_or_default();
        text.chars().take(LONGEST_DETAIL).collect()
    })
}

fn own_error(incoming: &Response<Bytes>) -> Failure {
    let [_, title, detail, next] = problem_texts(incoming);
    let seconds = header(incoming, "retry-after").and_then(|value| value.parse().ok());
    Failure {
        why: format!("{} {title}: {detail} {next}", incoming.status().as_u16()),
        pause: Duration::from_secs(seconds.unwrap_or(0)),
        ..Failure::default()
    }
}

fn refused(incoming: &Response<Bytes>) -> Failure {
    let status = incoming.status();
    let [type_url, title, detail, next_step] = problem_texts(incoming);
    let failure = if is_own_error(incoming) {
        own_error(incoming)
    } else {
        Failure::unverified(format_args!("E_NO_PROOF: {status}"))
    };
    let refusal = Some(Box::new(Refusal {
        status,
        type_url,
        title,
        detail,
        next_step,
    }));
    Failure { refusal, ..failure }
}
