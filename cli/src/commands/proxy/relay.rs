//! One request through the proxy.

use byzantine_cli_base::files::spool::{Body, Quota};
use http::request::Parts;
use http::{HeaderName, HeaderValue, Request, Response, StatusCode};
use hyper::body::Incoming;
use tokio::sync::Semaphore;

use super::problem::{Problem, UNSIGNABLE};
use super::upload::Upload;
use super::{admission, capacity, outgoing, unverified};
use crate::client::{CallFailure, Certified, Client, Key, SignError};

pub(super) struct Relay {
    client: Client,
    port: u16,
    requests: Semaphore,
    quota: Quota,
}

impl Relay {
    pub(super) fn new(client: Client, port: u16, quota: Quota) -> Self {
        Self {
            client,
            port,
            requests: Semaphore::new(capacity::REQUESTS),
            quota,
        }
    }

    pub(super) async fn answer(&self, request: Request<Incoming>) -> Response<Body> {
        let _turn = self.requests.acquire().await;
        let relayed = self.relay(request).await;
        relayed.unwrap_or_else(|problem| unverified::problem(&problem))
    }

    /// Whatever can be refused without the body is refused before it is read.
    async fn relay(&self, request: Request<Incoming>) -> Result<Response<Body>, Problem> {
        let (head, body) = request.into_parts();
        admission::check_sender(&head, self.port)?;
        if self.client.identity().is_some() {
            admission::check_signed_sender(&head, self.port)?;
        }
        let upload = Upload::new(body, &head.headers);
        let mut key = outgoing::key(&head.headers)?;
        let target = admission::target(&head, &key)?;
        if let Err(failure) = self.client.check_size(upload.announced()).await {
            return Ok(self.respond(Err(failure), &key));
        }
        let body = upload.read(&self.quota).await?;
        // The length of a chunked body is known only now.
        if !head.headers.contains_key(http::header::CONTENT_LENGTH)
            && let Err(failure) = self.client.check_size(body.len()).await
        {
            return Ok(self.respond(Err(failure), &key));
        }
        let mut request = for_gateways(head, target, body);
        let result = match self.client.sign(&mut request, &mut key).await {
            Ok(()) => self.client.call(&request, &mut key).await,
            Err(SignError::Unreadable(error)) => Err(error.into()),
            Err(SignError::Invalid(error)) => {
                let detail = format!("The request was not sent: {error}.");
                return Err(Problem::new(&UNSIGNABLE, detail));
            }
        };
        Ok(self.respond(result, &key))
    }

    fn respond(&self, result: Result<Certified, CallFailure>, key: &Key) -> Response<Body> {
        let mut response = match result {
            Ok(response) => certified(response),
            Err(failure) => {
                self.client.note(&failure);
                unverified::failed(&failure, &key.value)
            }
        };
        if let Ok(value) = HeaderValue::from_str(&key.value.to_string()) {
            let headers = response.headers_mut();
            headers.entry("idempotency-key").or_insert(value);
        }
        response
    }
}

/// The request as the app is to see it.
fn for_gateways(head: Parts, target: String, body: Body) -> Request<Body> {
    let fields = outgoing::fields(&head, body.len());
    let request = Request::builder().method(head.method).uri(target);
    let mut request = request.body(body).expect("its parts were HTTP");
    *request.headers_mut() = fields;
    request
}

/// The certified status, headers and body, and nothing else.
fn certified(Certified { verified, body, .. }: Certified) -> Response<Body> {
    let mut response = Response::new(body);
    let status = StatusCode::from_u16(verified.leaf().status);
    *response.status_mut() = status.unwrap_or(StatusCode::BAD_GATEWAY);
    for field in verified.fields() {
        let name = HeaderName::try_from(&field.name);
        if let (Ok(name), Ok(value)) = (name, HeaderValue::from_bytes(&field.value)) {
            response.headers_mut().append(name, value);
        }
    }
    response
}
