//! Sends an outcall to its upstream: once, over a connection of its own, within its timeout.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::fmt::Display;
use std::path::{Path, PathBuf};
use std::time::Duration;

use bytes::Bytes;
use byzantine_cli_base::output;
use byzantine_host::credential::Credential;
use byzantine_relay::{
    BaseUrl, Elsewhere, OUTCALL_BODY_BYTES, OutcallFailure, OutcallRequest, OutcallResponse,
};
use http::header::{CONTENT_ENCODING, CONTENT_LENGTH, TRANSFER_ENCODING};
use http::{HeaderMap, HeaderName, Request, Response, StatusCode, Uri};
use http_body_util::{BodyExt as _, Full, LengthLimitError, Limited};
use hyper::client::conn::http1;
use tokio::time::{Instant, timeout_at};

use super::{outgoing, waiting};
use crate::client::http_client::{HttpClient, Stream, is_readable, parse_url};
use crate::error::CliError;

/// The most header fields of a response.
const MAX_FIELDS: usize = 1024;

const ONLY_VALUE: &str = "write only the header's value into it, such as `Bearer TOKEN`";

/// The upstreams of the relay's manifest.
pub(super) struct Upstreams {
    by_name: BTreeMap<String, Upstream>,
    http: HttpClient,
}

struct Upstream {
    url: BaseUrl,
    timeout: Duration,
    credential: Option<(HeaderName, PathBuf)>,
}

/// What the replicas get, and what the log says after its status.
struct Reply(OutcallResponse, String);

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
            Ok(Reply(response, remark)) => format!("{}{remark}", response.status),
            Err(Failure(_, why)) => why.clone(),
        };
        // Another form of target may have a password.
        let path = outcall.target.split(['?', '#']).next();
        let path = path.filter(|it| it.starts_with('/') && !it.starts_with("//"));
        let (name, method, path) = (&outcall.upstream, &outcall.method, path.unwrap_or("-"));
        let taken = started.elapsed().as_millis();
        let line = format!("outcall to {name:.63}: {method:.20} {path:.200}, {taken} ms: {result}");
        (outcome.map(|it| it.0).map_err(|it| it.0), line)
    }
}

impl Upstream {
    fn new(listed: &byzantine_resource::Upstream, directory: &Path) -> Result<Self, CliError> {
        let url = parse_url(&listed.url)?;
        let mut credential = None;
        if let Some(given) = &listed.credential {
            let file = directory.join(credential_file(listed, given)?);
            if let Some(oddity) = Credential::read(&file)?.oddity(&given.header) {
                output::warn(format_args!(
                    "the credential in {} {oddity}, and is sent like that\n  next: {ONLY_VALUE}",
                    file.display()
                ));
            }
            credential = Some((given.header.parse().expect("the manifest is valid"), file));
            if is_readable(&url) {
                output::warn(format_args!(
                    "the credential of {} is sent unencrypted: use https:// in its url",
                    listed.name
                ));
            }
        }
        Ok(Self {
            url: BaseUrl::new(url),
            timeout: listed.timeout.duration().expect("the manifest is valid"),
            credential,
        })
    }

    async fn send(&self, http: &HttpClient, outcall: &OutcallRequest) -> Result<Reply, Failure> {
        let mut request = outgoing::request(&self.url, outcall).map_err(Failure::unsent)?;
        let (mut credential, mut if_refused) = (None, String::new());
        if let Some((header, file)) = &self.credential {
            let read = credential.insert(Credential::read(file).map_err(Failure::unsent)?);
            request.headers_mut().insert(header, read.value());
            if_refused = match (file.display(), read.oddity(header.as_str())) {
                (file, None) => format!(
                    "; it was sent with the credential in {file}, which must have any scheme, such as `Bearer`"
                ),
                (file, Some(it)) => format!("; the credential in {file} {it}: {ONLY_VALUE}"),
            };
        }
        let sent = request.uri().clone();
        let response = self.fetch(http, request).await?;
        let (status, fields, body) = (response.status(), response.headers(), response.body());
        // A content coding would hide the credential from the search for it.
        let may_hide = (credential.is_some() && !body.is_empty()) || !outcall.is_faithful();
        if status.is_informational()
            || has_coding(fields, TRANSFER_ENCODING, "chunked")
            || (may_hide && has_coding(fields, CONTENT_ENCODING, "identity"))
        {
            let why = "the response is compressed, or switches the protocol";
            return Err(Failure::sent(OutcallFailure::Broken, why));
        }
        if credential.is_some_and(|it| it.is_in_response(fields, body)) {
            let why =
                format_args!("the response contains the credential, and is withheld{if_refused}");
            return Err(Failure::sent(OutcallFailure::Withheld, why));
        }
        let mut reply = self.reply(outcall, &sent, response)?;
        if matches!(status, StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN) {
            reply.1 = if_refused;
        }
        Ok(reply)
    }

    async fn fetch(
        &self,
        http: &HttpClient,
        request: Request<Full<Bytes>>,
    ) -> Result<Response<Bytes>, Failure> {
        let deadline = Instant::now() + self.timeout;
        let limit = humantime::format_duration(self.timeout);
        let stream = timeout_at(deadline, http.connect(self.url.uri())).await;
        let stream = stream
            .map_err(|_| format!("no connection within {limit}"))
            .and_then(|it| it.map_err(|error| error.to_string()))
            .map_err(|why| Failure::unreachable(&why))?;
        let response = timeout_at(deadline, exchange(stream, request)).await;
        response.map_err(|_| {
            let why = format_args!("no complete response within {limit}");
            Failure::sent(OutcallFailure::TimedOut, why)
        })?
    }

    /// The response to the target `sent`, as the app gets it.
    fn reply(
        &self,
        outcall: &OutcallRequest,
        sent: &Uri,
        response: Response<Bytes>,
    ) -> Result<Reply, Failure> {
        let ((mut head, body), mut stated) = (response.into_parts(), None);
        let status = head.status.as_u16();
        let too_large = |it| Failure::sent(it, "the response does not fit into a record");
        let mut response = OutcallResponse::new(status, &head.headers, body).map_err(too_large)?;
        if outcall.is_faithful() {
            if let Err(Elsewhere(to)) = self.url.localize(sent, head.status, &mut head.headers) {
                let place = to.to_str().unwrap_or_default().split(['?', '#']).next();
                let place = place
                    .and_then(|it| it.rsplit('@').next())
                    .unwrap_or_default();
                let remark = format!(" for a {status} to {place:.200}, which is not below its url");
                return Ok(Reply(OutcallResponse::redirected(&to), remark));
            }
            waiting::hide_long_pauses(&mut head.headers);
            if outcall.method == "HEAD" || head.status == StatusCode::NOT_MODIFIED {
                let length = head.headers.get(CONTENT_LENGTH);
                stated = length.and_then(|it| it.to_str().ok()?.parse().ok());
            }
            response =
                OutcallResponse::new(status, &head.headers, response.body).map_err(too_large)?;
        }
        let response = stated.into_iter().fold(response, OutcallResponse::stating);
        Ok(Reply(response, String::new()))
    }
}

/// The path of a credential, as the manifest has it.
pub(crate) fn credential_file<'a>(
    upstream: &byzantine_resource::Upstream,
    credential: &'a byzantine_resource::Credential,
) -> Result<&'a str, CliError> {
    credential.file.as_deref().ok_or_else(|| CliError::Usage {
        problem: format!(
            "the credential of the upstream {} has only a secretKeyRef, which needs the operator",
            upstream.name
        ),
        next: "write the header's whole value to a file outside the project, and name that in \
               credential.file too",
    })
}

impl Failure {
    fn unsent(why: impl Display) -> Self {
        Self(OutcallFailure::Unconfigured, format!("not sent: {why}"))
    }

    fn unreachable(why: &str) -> Self {
        // `openssl req -x509` marks its certificate as that of an authority.
        let advice = if why.contains("CaUsedAsEndEntity") {
            "; make the upstream's certificate with `-addext basicConstraints=CA:FALSE`"
        } else if why.contains("UnknownIssuer") {
            "; for a private authority, set SSL_CERT_FILE to its certificate"
        } else {
            ""
        };
        Self(
            OutcallFailure::Unreachable,
            format!("not sent: {why}{advice}"),
        )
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
    let handshake = http1::Builder::new()
        .max_headers(MAX_FIELDS)
        .handshake(stream);
    let (mut sender, connection) = handshake.await.map_err(Failure::broken)?;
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

fn has_coding(fields: &HeaderMap, name: HeaderName, plain: &str) -> bool {
    let mut values = fields.get_all(name).iter().map(http::HeaderValue::as_bytes);
    values.any(|it| !it.is_empty() && !it.eq_ignore_ascii_case(plain.as_bytes()))
}
