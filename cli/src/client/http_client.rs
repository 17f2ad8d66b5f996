//! A small HTTP/1.1 client, over TLS where a URL says so. It reads documents whole, within limits of
//! size and time; `transfer` streams the bodies of calls.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use bytes::Bytes;
use connector::Connector;
pub(crate) use connector::Tunnels;
use http::{Request, Response, Uri};
use http_body_util::{BodyExt as _, Either, Full, Limited};
use hyper::body::Incoming;
use hyper_rustls::{
    ConfigBuilderExt as _, HttpsConnector, HttpsConnectorBuilder, MaybeHttpsStream,
};
use hyper_util::client::legacy::Client;
use hyper_util::rt::{TokioExecutor, TokioIo};
pub(crate) use proxy_variables::note as proxy_note;
use rustls::client::WantsClientCert;
use rustls::{ClientConfig, ConfigBuilder, RootCertStore};
use serde::de::DeserializeOwned;
use tower::Service as _;
use transfer::Upload;
pub(crate) use transfer::{Download, TransferError};

use super::error::ClientError;
use crate::error::CliError;

mod connector;
mod early_response;
mod proxy_variables;
mod transfer;

/// The longest response body that is read whole.
const MAX_BODY_BYTES: usize = 16 << 20;

/// The most header fields of a response. Its head may be as long as hyper's buffer, 408 KiB.
const MAX_FIELDS: usize = 1100;

/// Many requests may notice the same dead machine, and need only one new pool.
const SHORTEST_POOL_LIFETIME: Duration = Duration::from_millis(500);

type Outgoing = Either<Full<Bytes>, Upload>;

/// A connection that belongs to no pool.
pub(crate) type Stream = MaybeHttpsStream<TokioIo<early_response::Stream>>;

/// A client that keeps connections.
#[derive(Clone)]
pub(crate) struct HttpClient(Arc<Mutex<Pool>>);

struct Pool {
    client: Client<HttpsConnector<Connector>, Outgoing>,
    connector: HttpsConnector<Connector>,
    created: Instant,
}

impl Pool {
    fn new(connector: HttpsConnector<Connector>) -> Self {
        let mut builder = Client::builder(TokioExecutor::new());
        Self {
            client: builder
                .http1_max_headers(MAX_FIELDS)
                .build(connector.clone()),
            connector,
            created: Instant::now(),
        }
    }
}

/// Why no response came; whether the request arrived is then unknown.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(crate) struct TransportError(String);

const CANNOT_CONNECT: &str = "cannot connect";

impl TransportError {
    /// Whether the request certainly did not arrive.
    pub(crate) fn is_unsent(&self) -> bool {
        self.0.starts_with(CANNOT_CONNECT)
    }

    /// Adds a note to the error if a proxy variable for `url` was ignored.
    fn reaching(self, url: &Uri) -> Self {
        Self(self.0 + &proxy_note(url))
    }
}

impl HttpClient {
    /// A client for addresses of this machine, which have no certificates.
    pub(crate) fn new() -> Self {
        Self::trusting(tls().with_root_certificates(RootCertStore::empty()), None)
    }

    /// A client whose connections all go through tunnels.
    pub(crate) fn through(tunnels: Arc<dyn Tunnels>) -> Self {
        Self::trusting(
            tls().with_root_certificates(RootCertStore::empty()),
            Some(tunnels),
        )
    }

    /// A client for some URLs. For those over TLS it trusts the authorities that this machine does.
    pub(crate) fn of<'a>(mut urls: impl Iterator<Item = &'a Uri>) -> Result<Self, CliError> {
        if !urls.any(|url| url.scheme_str() == Some("https")) {
            return Ok(Self::new());
        }
        let trusting = tls().with_native_roots();
        Ok(trusting
            .map(|tls| Self::trusting(tls, None))
            .map_err(|source| ClientError::NoAuthorities { source })?)
    }

    /// A client that trusts exactly these authorities.
    pub(crate) fn with_roots(roots: RootCertStore) -> Self {
        Self::trusting(tls().with_root_certificates(roots), None)
    }

    fn trusting(
        tls: ConfigBuilder<ClientConfig, WantsClientCert>,
        tunnels: Option<Arc<dyn Tunnels>>,
    ) -> Self {
        let connector = HttpsConnectorBuilder::new()
            .with_tls_config(tls.with_no_client_auth())
            .https_or_http()
            .enable_http1()
            .wrap_connector(connector::connector(tunnels));
        Self(Arc::new(Mutex::new(Pool::new(connector))))
    }

    /// Later requests open new connections. Those in progress keep theirs.
    pub(crate) fn forget_connections(&self) {
        let mut pool = self.pool();
        if pool.created.elapsed() > SHORTEST_POOL_LIFETIME {
            *pool = Pool::new(pool.connector.clone());
        }
    }

    /// Opens a new connection to the host of `url`, and completes its TLS handshake.
    pub(crate) async fn connect(&self, url: &Uri) -> Result<Stream, TransportError> {
        // The connector is always ready.
        let connecting = self.pool().connector.call(url.clone());
        connecting.await.map_err(|error| {
            TransportError(format!("{CANNOT_CONNECT}: {}", innermost(&*error))).reaching(url)
        })
    }

    fn pool(&self) -> MutexGuard<'_, Pool> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) async fn get(
        &self,
        url: &Uri,
        limit: Duration,
    ) -> Result<Response<Bytes>, TransportError> {
        self.get_at_most(url, limit, MAX_BODY_BYTES).await
    }

    /// Fails if the body is longer than `bytes`.
    pub(crate) async fn get_at_most(
        &self,
        url: &Uri,
        limit: Duration,
        bytes: usize,
    ) -> Result<Response<Bytes>, TransportError> {
        let mut request = Request::default();
        *request.uri_mut() = url.clone();
        self.send_within(&request, limit, bytes).await
    }

    /// Sends a request and waits for the whole response.
    pub(crate) async fn send(
        &self,
        request: &Request<Bytes>,
        limit: Duration,
    ) -> Result<Response<Bytes>, TransportError> {
        self.send_within(request, limit, MAX_BODY_BYTES).await
    }

    async fn send_within(
        &self,
        request: &Request<Bytes>,
        limit: Duration,
        bytes: usize,
    ) -> Result<Response<Bytes>, TransportError> {
        let url = request.uri();
        let request = request.clone().map(|it| Either::Left(Full::new(it)));
        let exchange = async {
            let (head, body) = self.head(request).await?.into_parts();
            let body = Limited::new(body, bytes).collect().await;
            let body = body.map_err(|error| broken(&*error))?;
            Ok(Response::from_parts(head, body.to_bytes()))
        };
        let timed = tokio::time::timeout(limit, exchange).await;
        timed.unwrap_or_else(|_| {
            let limit = humantime::format_duration(limit);
            Err(TransportError(format!("no response within {limit}")).reaching(url))
        })
    }

    async fn head(&self, request: Request<Outgoing>) -> Result<Response<Incoming>, TransportError> {
        let url = request.uri().clone();
        let response = self.pool().client.request(request);
        response.await.map_err(|error| {
            if error.is_connect() {
                TransportError(format!("{CANNOT_CONNECT}: {}", innermost(&error))).reaching(&url)
            } else {
                broken(&error)
            }
        })
    }
}

fn broken(error: &(dyn std::error::Error + 'static)) -> TransportError {
    TransportError(format!("the connection failed: {}", innermost(error)))
}

fn tls() -> ConfigBuilder<ClientConfig, rustls::WantsVerifier> {
    #[expect(deprecated, reason = "ring has no post-quantum key exchange")]
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let tls = ClientConfig::builder_with_provider(provider).with_safe_default_protocol_versions();
    tls.expect("ring has what these versions need")
}

/// The cause that says most.
fn innermost(error: &(dyn std::error::Error + 'static)) -> String {
    let mut error = error;
    while let Some(source) = error.source() {
        error = source;
    }
    error.to_string()
}

/// The first value of a header field, if it is text.
pub(crate) fn header<'a>(response: &'a Response<Bytes>, name: &str) -> Option<&'a str> {
    response.headers().get(name)?.to_str().ok()
}

/// The JSON document of a response. Its texts become one line each, so that none can pass for a
/// line of ours.
pub(crate) fn document<T: DeserializeOwned>(response: &Response<Bytes>) -> Option<T> {
    byzantine_cli_base::output::foreign::document(response.body()).ok()
}

/// Reads the URL of a gateway.
pub(crate) fn parse_url(text: &str) -> Result<Uri, CliError> {
    let refused = |why: &'static str| {
        let url = text.to_owned();
        CliError::from(ClientError::Url { url, why })
    };
    let sent = text.split('#').next().unwrap_or_default();
    let uri: Uri = sent.parse().map_err(|_| refused("it is not a URL"))?;
    match uri.scheme_str() {
        Some("http" | "https") if uri.host().is_some_and(|host| !host.is_empty()) => Ok(uri),
        Some("http" | "https") => Err(refused("it has no host")),
        _ => Err(refused("it does not start with http:// or https://")),
    }
}

/// Reads a URL that must have no path or query.
pub(crate) fn parse_gateway(text: &str) -> Result<Uri, CliError> {
    let url = parse_url(text)?;
    if url.path() != "/" || url.query().is_some() {
        return Err(ClientError::GatewayPath {
            url: text.to_owned(),
        }
        .into());
    }
    Ok(url)
}

/// The URL with the scheme and host of `url`, and this valid path and query.
pub(crate) fn with_target(url: &Uri, target: &str) -> Uri {
    let mut parts = url.clone().into_parts();
    parts.path_and_query = target.parse().ok();
    Uri::from_parts(parts).expect("scheme and host were there, and a path was added")
}

/// Whether others see what is sent there.
pub(crate) fn is_readable(url: &Uri) -> bool {
    let host = url.host().unwrap_or_default().trim_matches(['[', ']']);
    let address = host.parse::<std::net::IpAddr>();
    let local = address.map_or(host == "localhost", |address| address.is_loopback());
    url.scheme_str() == Some("http") && !local
}
