//! One request to an instance, and how it ended.

use std::error::Error;
use std::fmt;
use std::net::Ipv4Addr;
use std::time::Duration;

use bytes::Bytes;
use byzantine_sidecar::message::response::{AppBody, AppResponse};
use http::{Method, Request, Response, StatusCode, header};
use http_body_util::{BodyExt as _, Full, LengthLimitError, Limited};
use hyper::body::{Body as _, Incoming};
use hyper::client::conn::http1;
use hyper_util::rt::TokioIo;
use tokio::net::TcpStream;
use tokio::task::JoinSet;

use super::first_bytes::FirstBytes;

/// The most fields in a response, as in a sidecar.
const MAX_FIELDS: usize = 1024;

/// How a request ended.
#[derive(Debug)]
pub(super) enum Outcome {
    Response(AppResponse),
    /// The response to a GET is an event stream, which is not read.
    EventStream,
    /// The connection ended without a complete response.
    Dropped(String),
    /// The app responded in HTTP/2.
    OnlyHttp2,
    TimedOut(Duration),
    /// The app has agreed timing, and went on working for this long after its response.
    Busy(Duration),
    Unreachable(String),
}

impl Outcome {
    pub(super) fn response(&self) -> Option<&AppResponse> {
        match self {
            Self::Response(response) => Some(response),
            _ => None,
        }
    }

    /// Whether the instance is stuck or gone, so that further requests would show nothing.
    pub(super) fn is_final(&self) -> bool {
        matches!(
            self,
            Self::TimedOut(_) | Self::Busy(_) | Self::Unreachable(_)
        )
    }

    /// The status code, or a few words in its place.
    pub(super) fn label(&self) -> &str {
        match self {
            Self::Response(response) => response.status.as_str(),
            Self::EventStream => "event stream",
            Self::Dropped(_) => "connection dropped",
            Self::OnlyHttp2 => "HTTP/2",
            Self::TimedOut(_) => "timeout",
            Self::Busy(_) => "not idle",
            Self::Unreachable(_) => "not listening",
        }
    }
}

impl fmt::Display for Outcome {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Response(response) => response.status.fmt(formatter),
            Self::EventStream => formatter.write_str("an event stream"),
            Self::Dropped(cause) => write!(formatter, "the connection failed: {cause}"),
            Self::OnlyHttp2 => formatter.write_str("an HTTP/2 frame"),
            Self::TimedOut(limit) => {
                let limit = humantime::format_duration(*limit);
                write!(formatter, "no complete response within {limit}")
            }
            Self::Busy(limit) => {
                let limit = humantime::format_duration(*limit);
                write!(
                    formatter,
                    "the app is still busy {limit} after its response"
                )
            }
            Self::Unreachable(cause) => write!(formatter, "cannot connect: {cause}"),
        }
    }
}

/// Sends a request on a new connection to a loopback port.
pub(super) async fn call(
    port: u16,
    request: Request<Bytes>,
    limit: Duration,
    max_body_bytes: usize,
) -> Outcome {
    let first = FirstBytes::default();
    let attempt = async {
        match TcpStream::connect((Ipv4Addr::LOCALHOST, port)).await {
            Err(error) => Outcome::Unreachable(error.to_string()),
            Ok(stream) => exchange(stream, &first, request, max_body_bytes)
                .await
                .unwrap_or_else(|error| Outcome::Dropped(root_cause(&*error))),
        }
    };
    let outcome = tokio::time::timeout(limit, attempt).await;
    if first.are_http2() {
        return Outcome::OnlyHttp2;
    }
    outcome.unwrap_or(Outcome::TimedOut(limit))
}

async fn exchange(
    stream: TcpStream,
    first: &FirstBytes,
    request: Request<Bytes>,
    max_body_bytes: usize,
) -> Result<Outcome, Box<dyn Error + Send + Sync>> {
    stream.set_nodelay(true)?;
    let mut builder = http1::Builder::new();
    let handshake = builder
        .max_headers(MAX_FIELDS)
        .handshake(TokioIo::new(first.watch(stream)));
    let (mut sender, connection) = handshake.await?;
    // Dropping the set closes the connection, also after a timeout.
    let mut driver = JoinSet::new();
    driver.spawn(connection);
    let is_get = request.method() == Method::GET;
    let response = sender.send_request(request.map(Full::new)).await?;
    if is_get && is_event_stream(&response) {
        return Ok(Outcome::EventStream);
    }
    let (head, body) = response.into_parts();
    // Responses somewhat above a small limit are still compared.
    let body = match Limited::new(body, max_body_bytes.max(8 << 20))
        .collect()
        .await
    {
        Ok(body) => AppBody::Whole(body.to_bytes()),
        Err(error) if error.is::<LengthLimitError>() => AppBody::TooLarge,
        Err(error) => return Err(error),
    };
    Ok(Outcome::Response(AppResponse {
        status: head.status,
        headers: head.headers,
        body,
    }))
}

/// As in a sidecar, a stream that states its length is an ordinary response.
fn is_event_stream(response: &Response<Incoming>) -> bool {
    let value = response.headers().get(header::CONTENT_TYPE);
    let media_type = value.and_then(|value| value.to_str().ok()?.split(';').next());
    media_type.is_some_and(|name| name.trim().eq_ignore_ascii_case("text/event-stream"))
        && response.status() == StatusCode::OK
        && response.body().size_hint().exact().is_none()
}

fn root_cause(error: &(dyn Error + 'static)) -> String {
    let causes = std::iter::successors(Some(error), |&error| error.source());
    causes.last().unwrap_or(error).to_string()
}
