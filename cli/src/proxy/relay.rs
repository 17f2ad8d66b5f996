//! One request through the proxy. What every gateway would refuse is refused here, by their code.

use std::time::Duration;

use bytes::Bytes;
use byzantine_proof::FieldNames;
use byzantine_sidecar::canonical::{Hosts, RequestRules};
use byzantine_sidecar::gateway::Pages;
use byzantine_sidecar::gateway::reply::{self, Reply};
use byzantine_sidecar::problem::{Problem, ProblemKind};
use http::request::Parts;
use http::{Request, header};
use http_body_util::{BodyExt as _, LengthLimitError, Limited};
use hyper::body::Incoming;
use tokio::sync::Semaphore;

use super::{capacity, outgoing, unverified};
use crate::client::{Client, Key};

/// The most that any service takes.
const MAX_BODY_BYTES: usize = 8 << 20;

/// How long a body may take to arrive.
const BODY_TIMEOUT: Duration = Duration::from_secs(30);

pub(super) struct Relay {
    client: Client,
    pages: Pages,
    rules: RequestRules,
    requests: Semaphore,
}

impl Relay {
    pub(super) fn new(client: Client, port: u16) -> Self {
        // The newest behavior version refuses least.
        let hosts = Hosts::local(&[]).expect("an empty list has no invalid host");
        Self {
            client,
            pages: Pages::new(Vec::new(), vec![port]),
            rules: RequestRules::new(FieldNames::default(), MAX_BODY_BYTES).version_2(hosts),
            requests: Semaphore::new(capacity::REQUESTS),
        }
    }

    pub(super) async fn answer(&self, request: Request<Incoming>) -> Reply {
        let _turn = self.requests.acquire().await;
        let (request, mut key) = match self.accept(request).await {
            Ok(accepted) => accepted,
            Err(problem) => return unverified::problem(&problem),
        };
        let mut reply = match self.client.call(&request, &mut key).await {
            Ok(answer) => reply::head(&answer.leaf, &answer.fields).map(|_| answer.body.into()),
            Err(failure) => {
                self.client.note(&failure);
                unverified::failed(&failure, &key.value)
            }
        };
        reply::name_key(reply.headers_mut(), &key.value);
        reply
    }

    /// The request as the app is to see it, and the program's key or a random one.
    async fn accept(&self, request: Request<Incoming>) -> Result<(Request<Bytes>, Key), Problem> {
        let (head, body) = request.into_parts();
        self.pages.check(&head)?;
        let body = read(body).await?;
        let key = outgoing::key(&head.headers)?;
        let target = self.target(&head)?;
        let fields = outgoing::fields(&head, &body);
        let request = Request::builder().method(head.method).uri(target);
        let mut request = request.body(body).expect("its parts were HTTP");
        *request.headers_mut() = fields;
        Ok((request, key))
    }

    /// The target in origin form, if the request can be ordered at all. The limits on fields and
    /// body depend on the service, so its gateways apply them.
    fn target(&self, head: &Parts) -> Result<String, Problem> {
        let mut line = head.clone();
        let upgrades = head.headers.get_all(header::UPGRADE).iter();
        line.headers = upgrades.map(|it| (header::UPGRADE, it.clone())).collect();
        Ok(self.rules.canonicalise(&line, Bytes::new())?.target)
    }
}

async fn read(mut body: Incoming) -> Result<Bytes, Problem> {
    let whole = Limited::new(&mut body, MAX_BODY_BYTES).collect();
    let kind = match tokio::time::timeout(BODY_TIMEOUT, whole).await {
        Ok(Ok(body)) => return Ok(body.to_bytes()),
        Ok(Err(error)) if error.is::<LengthLimitError>() => {
            // Many clients read no response until they have sent everything.
            let rest = async { while let Some(Ok(_)) = body.frame().await {} };
            let _ = tokio::time::timeout(BODY_TIMEOUT, rest).await;
            ProblemKind::BodyTooLarge
        }
        Ok(Err(_)) => ProblemKind::MalformedRequest,
        Err(_) => ProblemKind::SlowRequest,
    };
    let detail = format!("A body must end within {MAX_BODY_BYTES} bytes and {BODY_TIMEOUT:?}.");
    Err(Problem::new(kind, detail))
}
