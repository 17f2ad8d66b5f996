//! One request through the proxy. What every gateway would refuse is refused here, by their code:
//! a gateway's refusal has no proof and could not be handed on.

use std::time::Duration;

use bytes::Bytes;
use byzantine_proof::{FieldNames, IdempotencyKey};
use byzantine_sidecar::canonical::RequestRules;
use byzantine_sidecar::gateway::Pages;
use byzantine_sidecar::gateway::reply::{self, Reply};
use byzantine_sidecar::problem::{Problem, ProblemKind};
use http::Request;
use http_body_util::{BodyExt as _, LengthLimitError, Limited};
use hyper::body::Incoming;

use crate::client::{Client, Failure, Key, fresh_key};

/// The most that any service takes.
const MAX_BODY_BYTES: usize = 8 << 20;

/// How long a body may take to arrive.
const BODY_TIMEOUT: Duration = Duration::from_secs(30);

pub(super) struct Relay {
    client: Client,
    pages: Pages,
    rules: RequestRules,
}

impl Relay {
    pub(super) fn new(client: Client, port: u16) -> Self {
        Self {
            client,
            pages: Pages::new(Vec::new(), vec![port]),
            rules: RequestRules::new(FieldNames::default(), MAX_BODY_BYTES),
        }
    }

    pub(super) async fn answer(&self, request: Request<Incoming>) -> Reply {
        let (request, mut key) = match self.accept(request).await {
            Ok(accepted) => accepted,
            Err(problem) => return reply::problem(&problem),
        };
        let mut reply = match self.client.call(&request, &mut key).await {
            Ok(answer) => reply::head(&answer.leaf, &answer.fields).map(|_| answer.body.into()),
            Err(failures) => unverified(&failures, &key.value),
        };
        reply::name_key(reply.headers_mut(), &key.value);
        reply
    }

    /// The request as the app is to see it, and the program's key or a random one.
    async fn accept(&self, request: Request<Incoming>) -> Result<(Request<Bytes>, Key), Problem> {
        let (head, body) = request.into_parts();
        self.pages.check(&head)?;
        let body = read(body).await?;
        let canonical = self.rules.canonicalise(&head, body.clone())?;
        let mut request = Request::builder().method(head.method).uri(canonical.target);
        for (name, value) in canonical.headers {
            request = request.header(name, value);
        }
        let fresh = !head.headers.contains_key("idempotency-key");
        // A gateway's key would name an end, and this machine's clock need not be the service's.
        let given = || IdempotencyKey::new(&canonical.key).expect("a canonical request has a key");
        let value = if fresh { fresh_key() } else { given() };
        let request = request.body(body).expect("its parts were HTTP");
        Ok((request, Key { value, fresh }))
    }
}

async fn read(body: Incoming) -> Result<Bytes, Problem> {
    let whole = Limited::new(body, MAX_BODY_BYTES).collect();
    let kind = match tokio::time::timeout(BODY_TIMEOUT, whole).await {
        Ok(Ok(body)) => return Ok(body.to_bytes()),
        Ok(Err(error)) if error.is::<LengthLimitError>() => ProblemKind::BodyTooLarge,
        Ok(Err(_)) => ProblemKind::MalformedRequest,
        Err(_) => ProblemKind::SlowRequest,
    };
    let detail = format!("A body must end within {MAX_BODY_BYTES} bytes and {BODY_TIMEOUT:?}.");
    Err(Problem::new(kind, detail))
}

fn unverified(failures: &[Failure], key: &IdempotencyKey) -> Reply {
    let problem = Problem {
        kind: ProblemKind::Unverified,
        detail: Failure::list(failures),
        retry_after: None,
    };
    reply::problem(&problem).map(|json| {
        let mut document: serde_json::Value = serde_json::from_slice(&json).unwrap_or_default();
        document["idempotencyKey"] = key.as_str().into();
        document.to_string().into()
    })
}
