//! One request through the proxy.

use std::time::Duration;

use bytes::Bytes;
use byzantine_proof::Verified;
use http::{HeaderName, HeaderValue, Request, Response, StatusCode};
use http_body_util::{BodyExt as _, LengthLimitError, Limited};
use hyper::body::Incoming;
use tokio::sync::Semaphore;

use super::problem::{BODY_TOO_LARGE, MALFORMED_REQUEST, Problem, SLOW_REQUEST};
use super::{admission, capacity, outgoing, unverified};
use crate::client::{Client, Key};

/// The most that any service takes.
const MAX_BODY_BYTES: usize = 8 << 20;

/// How long a body may take to arrive.
const BODY_TIMEOUT: Duration = Duration::from_secs(30);

pub(super) struct Relay {
    client: Client,
    port: u16,
    requests: Semaphore,
}

impl Relay {
    pub(super) fn new(client: Client, port: u16) -> Self {
        Self {
            client,
            port,
            requests: Semaphore::new(capacity::REQUESTS),
        }
    }

    pub(super) async fn answer(&self, request: Request<Incoming>) -> Response<Bytes> {
        let _turn = self.requests.acquire().await;
        let (request, mut key) = match self.accept(request).await {
            Ok(accepted) => accepted,
            Err(problem) => return unverified::problem(&problem),
        };
        let mut reply = match self.client.call(&request, &mut key).await {
            Ok(answer) => certified(answer.verified),
            Err(failure) => {
                self.client.note(&failure);
                unverified::failed(&failure, &key.value)
            }
        };
        if let Ok(value) = HeaderValue::from_str(&key.value.to_string()) {
            let headers = reply.headers_mut();
            headers.entry("idempotency-key").or_insert(value);
        }
        reply
    }

    /// The request as the app is to see it, and the program's key or a random one.
    async fn accept(&self, request: Request<Incoming>) -> Result<(Request<Bytes>, Key), Problem> {
        let (head, body) = request.into_parts();
        admission::check_sender(&head, self.port)?;
        let body = read(body).await?;
        let key = outgoing::key(&head.headers)?;
        let target = admission::target(&head, &key)?;
        let fields = outgoing::fields(&head, &body);
        let request = Request::builder().method(head.method).uri(target);
        let mut request = request.body(body).expect("its parts were HTTP");
        *request.headers_mut() = fields;
        Ok((request, key))
    }
}

/// The certified status, headers and body, and nothing else.
fn certified(verified: Verified) -> Response<Bytes> {
    let mut response = Response::new(Bytes::from(verified.body));
    let status = StatusCode::from_u16(verified.leaf.status);
    *response.status_mut() = status.unwrap_or(StatusCode::BAD_GATEWAY);
    for field in verified.fields {
        let name = HeaderName::try_from(field.name);
        if let (Ok(name), Ok(value)) = (name, HeaderValue::try_from(field.value)) {
            response.headers_mut().append(name, value);
        }
    }
    response
}

async fn read(mut body: Incoming) -> Result<Bytes, Problem> {
    let whole = Limited::new(&mut body, MAX_BODY_BYTES).collect();
    let kind = match tokio::time::timeout(BODY_TIMEOUT, whole).await {
        Ok(Ok(body)) => return Ok(body.to_bytes()),
        Ok(Err(error)) if error.is::<LengthLimitError>() => {
            // Many clients read no response until they have sent everything.
            let rest = async { while let Some(Ok(_)) = body.frame().await {} };
            let _ = tokio::time::timeout(BODY_TIMEOUT, rest).await;
            &BODY_TOO_LARGE
        }
        Ok(Err(_)) => &MALFORMED_REQUEST,
        Err(_) => &SLOW_REQUEST,
    };
    let detail = format!(
        "The body must be at most {MAX_BODY_BYTES} bytes and arrive within {BODY_TIMEOUT:?}."
    );
    Err(Problem::new(kind, detail))
}
