//! Sends an outcall to its upstream: once, over a connection of its own, within its timeout.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::fmt::Display;
use std::path::{Path, PathBuf};
use std::time::Duration;

use bytes::Bytes;
use byzantine_cli_base::output;
use byzantine_relay::{OUTCALL_BODY_BYTES, OutcallFailure, OutcallRequest, OutcallResponse};
use http::header::{CONTENT_ENCODING, TRANSFER_ENCODING};
use http::{HeaderMap, HeaderName, Request, Response, Uri};
use http_body_util::{BodyExt as _, Full, LengthLimitError, Limited};
use hyper::client::conn::http1;
use tokio::time::{Instant, timeout_at};

use super::credential::Credential;
use super::outgoing;
use crate::client::http_client::{HttpClient, Stream, is_readable, parse_url};
use crate::error::CliError;

/// The upstreams of the relay's manifest.
pub(super) struct Upstreams {
    by_name: BTreeMap<String, Upstream>,
    http: HttpClient,
}

struct Upstream {
    url: Uri,
    timeout: Duration,
    credential: Option<(HeaderName, PathBuf)>,
}

/// What the replicas learn, and what the log says.
struct Failure(OutcallFailure, String);

impl Upstreams {
    /// Checks that each credential can be read. A relative path starts at `directory`.
    pub(super) fn new(
        listed: &[byzantine_resource::Upstream],
        directory: &Path,
        http: HttpClient,
    ) -> Result<Self, CliError> {
        let mut by_name = BTreeMap::new();
        for upstream in listed {
            by_name.insert(upstream.name.clone(), Upstream::new(upstream, directory)?);
        }
        Ok(Self { by_name, http })
    }

    /// The outcome, and a line for the log, which has no query, header value or body.
    pub(super) async fn send(
        &self,
        outcall: OutcallRequest,
    ) -> (Result<OutcallResponse, OutcallFailure>, String) {
        let started = Instant::now();
        let outcome = match self.by_name.get(&outcall.upstream) {
            Some(upstream) => upstream.send(&self.http, &outcall).await,
            None => Err(Failure::unsent("the relay's manifest has no such upstream")),
        };
        let result = match &outcome {
            Ok(response) => response.status.to_string(),
            Err(Failure(_, why)) => why.clone(),
        };
        // Another form of target may have a password.
        let path = outcall.target.split(['?', '#']).next();
        let path = path.filter(|it| it.starts_with('/') && !it.starts_with("//"));
        let (name, method, path) = (&outcall.upstream, &outcall.method, path.unwrap_or("-"));
        let taken = started.elapsed().as_millis();
        let line = format!("outcall to {name:.63}: {method:.20} {path:.200}, {taken} ms: {result}");
        (outcome.map_err(|it| it.0), line)
    }
}

impl Upstream {
    fn new(listed: &byzantine_resource::Upstream, directory: &Path) -> Result<Self, CliError> {
        let url = parse_url(&listed.url)?;
        let credential = listed.credential.as_ref().map(|it| {
            let header = it.header.parse().expect("the manifest is valid");
            (header, directory.join(&it.file))
        });
        if let Some((_, file)) = &credential {
            Credential::read(file)?;
            if is_readable(&url) {
                output::warn(format_args!(
                    "the credential of {} is sent unencrypted: use https:// in its url",
                    listed.name
                ));
            }
        }
        Ok(Self {
            url,
            timeout: listed.timeout.duration().expect("the manifest is valid"),
            credential,
        })
    }

    async fn send(
        &self,
        http: &HttpClient,
        outcall: &OutcallRequest,
    ) -> Result<OutcallResponse, Failure> {
        let deadline = Instant::now() + self.timeout;
        let mut request = outgoing::request(&self.url, outcall).map_err(Failure::unsent)?;
        let mut credential = None;
        if let Some((header, file)) = &self.credential {
            let read = credential.insert(Credential::read(file).map_err(Failure::unsent)?);
            request.headers_mut().insert(header, read.value());
        }
        let limit = humantime::format_duration(self.timeout);
        let stream = timeout_at(deadline, http.connect(&self.url)).await;
        let stream = stream
            .map_err(|_| format!("no connection within {limit}"))
            .and_then(|it| it.map_err(|error| error.to_string()))
            .map_err(|why| Failure(OutcallFailure::Unreachable, format!("not sent: {why}")))?;
        let response = timeout_at(deadline, exchange(stream, request)).await;
        let (head, body) = response
            .map_err(|_| {
                let why = format_args!("no complete response within {limit}");
                Failure::sent(OutcallFailure::TimedOut, why)
            })??
            .into_parts();
        if head.status.is_informational() || is_coded(&head.headers) {
            let why = "the response is compressed, or switches the protocol";
            return Err(Failure::sent(OutcallFailure::Broken, why));
        }
        if credential.is_some_and(|it| it.is_in(&head.headers, &body)) {
            let why = "the response contains the credential, and is withheld";
            return Err(Failure::sent(OutcallFailure::Withheld, why));
        }
        OutcallResponse::new(head.status.as_u16(), &head.headers, body)
            .map_err(|failure| Failure::sent(failure, "the response does not fit into a record"))
    }
}

impl Failure {
    fn unsent(why: impl Display) -> Self {
        Self(OutcallFailure::Unconfigured, format!("not sent: {why}"))
    }

    fn sent(failure: OutcallFailure, why: impl Display) -> Self {
        Self(failure, format!("failed, but may have run: {why}"))
    }

    fn broken(why: impl Display) -> Self {
        Self::sent(OutcallFailure::Broken, why)
    }
}

/// hyper's connection, unlike its pool, never repeats a request. Dropping the future closes it.
async fn exchange(
    stream: Stream,
    request: Request<Full<Bytes>>,
) -> Result<Response<Bytes>, Failure> {
    let (mut sender, connection) = http1::handshake(stream).await.map_err(Failure::broken)?;
    let response = async {
        let response = sender.send_request(request).await;
        let (head, body) = response.map_err(Failure::broken)?.into_parts();
        match Limited::new(body, OUTCALL_BODY_BYTES).collect().await {
            Ok(body) => Ok(Response::from_parts(head, body.to_bytes())),
            Err(error) if error.is::<LengthLimitError>() => {
                let why = format_args!("the response has more than {OUTCALL_BODY_BYTES} bytes");
                Err(Failure::sent(OutcallFailure::Oversized, why))
            }
            Err(error) => Err(Failure::broken(error)),
        }
    };
    let mut response = std::pin::pin!(response);
    tokio::select! {
        biased;
        response = &mut response => return response,
        // Its errors reach the response too.
        _ = connection => {}
    }
    response.await
}

/// A coding would hide the credential from the search for it.
fn is_coded(fields: &HeaderMap) -> bool {
    let has_other = |name, plain: &str| {
        let mut values = fields.get_all(name).iter().map(http::HeaderValue::as_bytes);
        values.any(|it| !it.is_empty() && !it.eq_ignore_ascii_case(plain.as_bytes()))
    };
    has_other(CONTENT_ENCODING, "identity") || has_other(TRANSFER_ENCODING, "chunked")
}
