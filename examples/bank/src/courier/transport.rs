//! One HTTP exchange, limited in time and size.

use std::error::Error;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use http::{Method, Request, Response};
use http_body_util::{BodyExt, Full, Limited};
use hyper_rustls::{ConfigBuilderExt, HttpsConnector, HttpsConnectorBuilder};
use hyper_util::client::legacy::Client;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::TokioExecutor;
use rustls::{ClientConfig, RootCertStore};

/// More than the list of a bank with the most peers and limits.
const MAX_RESPONSE_BYTES: usize = 8 << 20;

type Connector = HttpsConnector<HttpConnector>;
type Pool = Client<Connector, Full<Bytes>>;

pub(super) struct Transport {
    connector: Connector,
    pool: Mutex<Pool>,
    timeout: Duration,
}

impl Transport {
    /// With `tls`, it trusts the system's certificate authorities.
    pub(super) fn new(tls: bool, timeout: Duration) -> Result<Self, String> {
        #[expect(deprecated, reason = "ring has no post-quantum key exchange")]
        let provider = Arc::new(rustls::crypto::ring::default_provider());
        let config = ClientConfig::builder_with_provider(provider);
        let config = config.with_safe_default_protocol_versions();
        let config = config.map_err(|error| error.to_string())?;
        let config = if tls {
            config.with_native_roots().map_err(|error| {
                format!("cannot load certificate authorities: {error}; set SSL_CERT_FILE")
            })?
        } else {
            config.with_root_certificates(RootCertStore::empty())
        };
        let mut tcp = HttpConnector::new();
        tcp.set_nodelay(true);
        tcp.enforce_http(false);
        let connector = HttpsConnectorBuilder::new()
            .with_tls_config(config.with_no_client_auth())
            .https_or_http()
            .enable_http1()
            .wrap_connector(tcp);
        Ok(Self {
            pool: Mutex::new(new_pool(&connector)),
            connector,
            timeout,
        })
    }

    /// Drops the idle connections.
    pub(super) fn reconnect(&self) {
        *self.pool() = new_pool(&self.connector);
    }

    pub(super) async fn get(&self, url: &str) -> Result<Response<Bytes>, String> {
        self.send(Method::GET, url, Bytes::new()).await
    }

    pub(super) async fn send(
        &self,
        method: Method,
        url: &str,
        body: Bytes,
    ) -> Result<Response<Bytes>, String> {
        let exchange = async {
            let request = Request::builder().method(method).uri(url);
            let response = self.pool().request(request.body(Full::new(body))?);
            let response = response.await?;
            let (head, body) = response.into_parts();
            let body = Limited::new(body, MAX_RESPONSE_BYTES).collect().await?;
            Ok::<_, Box<dyn Error + Send + Sync>>(Response::from_parts(head, body.to_bytes()))
        };
        match tokio::time::timeout(self.timeout, exchange).await {
            Ok(result) => result.map_err(|error| innermost(&*error)),
            Err(_) => Err(format!("no response within {:?}", self.timeout)),
        }
    }

    fn pool(&self) -> MutexGuard<'_, Pool> {
        self.pool.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn new_pool(connector: &Connector) -> Pool {
    Client::builder(TokioExecutor::new()).build(connector.clone())
}

fn innermost(error: &dyn Error) -> String {
    error.source().map_or_else(|| error.to_string(), innermost)
}
