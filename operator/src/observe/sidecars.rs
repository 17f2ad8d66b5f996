//! Fetches `/status` from the admin ports of sidecars.
//!
//! A request to a pod on a dead node hangs until it times out. After one timeout, that pod is asked
//! in the background, so that it does not delay the reconciles of other services.

use std::collections::HashSet;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use bytes::Bytes;
use byzantine_status::Status as Report;
use http_body_util::{BodyExt as _, Empty, Limited};
use hyper_util::client::legacy::Client;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::TokioExecutor;

use crate::shared::lock::lock;
use crate::shared::names;

/// The longest answer that is read, in bytes.
const MAX_REPORT_BYTES: usize = 1 << 20;

/// How long a sidecar may take to answer.
const PAGE_TIMEOUT: Duration = Duration::from_secs(2);

/// How long a reconcile waits for a sidecar whose last request timed out.
const SILENT_TIMEOUT: Duration = Duration::from_millis(100);

/// The most addresses that are remembered as silent. When there are more, all are forgotten.
const MAX_SILENT: usize = 10_000;

/// A client for sidecars' administration ports.
#[derive(Clone)]
pub(crate) struct Sidecars {
    client: Client<HttpConnector, Empty<Bytes>>,
    port: u16,
    silent: Arc<Mutex<HashSet<String>>>,
}

impl Default for Sidecars {
    fn default() -> Self {
        let mut connector = HttpConnector::new();
        connector.set_connect_timeout(Some(PAGE_TIMEOUT));
        // Connections are not reused, because another pod can take over an address at any time.
        let client = Client::builder(TokioExecutor::new())
            .pool_max_idle_per_host(0)
            .build(connector);
        Self {
            client,
            port: names::ADMIN_PORT,
            silent: Arc::default(),
        }
    }
}

impl Sidecars {
    /// Fetches the status of the sidecar at `address`. Returns `None` on a timeout, an error or an
    /// invalid response.
    pub(crate) async fn answer(&self, address: &str) -> Option<Report> {
        if !lock(&self.silent).contains(address) {
            return self.read_and_remember(address).await;
        }
        let (sidecars, address) = (self.clone(), address.to_owned());
        let reading = tokio::spawn(async move { sidecars.read_and_remember(&address).await });
        tokio::time::timeout(SILENT_TIMEOUT, reading)
            .await
            .ok()?
            .ok()?
    }

    async fn read_and_remember(&self, address: &str) -> Option<Report> {
        let began = Instant::now();
        let report = self.read(address).await;
        let mut silent = lock(&self.silent);
        if report.is_some() || began.elapsed() < PAGE_TIMEOUT {
            silent.remove(address);
        } else {
            if silent.len() >= MAX_SILENT {
                silent.clear();
            }
            silent.insert(address.to_owned());
        }
        report
    }

    async fn read(&self, address: &str) -> Option<Report> {
        let status = self.page(address, "status").await?;
        let mut report: Report = serde_json::from_slice(&status).ok()?;
        if let Some(configuration) = &mut report.configuration {
            let text = self.page(address, "configuration").await;
            let text = text.and_then(|it| String::from_utf8(it.into()).ok());
            configuration.text = text.unwrap_or_default();
        }
        Some(report)
    }

    async fn page(&self, address: &str, page: &str) -> Option<Bytes> {
        let answer = tokio::time::timeout(PAGE_TIMEOUT, self.ask(address, page));
        answer.await.ok()?
    }

    async fn ask(&self, address: &str, page: &str) -> Option<Bytes> {
        let host = if address.contains(':') {
            format!("[{address}]")
        } else {
            address.to_owned()
        };
        let uri = format!("http://{host}:{}/{page}", self.port);
        let response = self.client.get(uri.parse().ok()?).await.ok()?;
        let body = Limited::new(response.into_body(), MAX_REPORT_BYTES);
        Some(body.collect().await.ok()?.to_bytes())
    }
}

#[cfg(test)]
mod tests {
    use byzantine_test_support::PATIENCE;
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
    use tokio::net::TcpListener;

    use super::*;

    #[tokio::test]
    async fn a_silent_sidecar_is_waited_for_once_and_heard_when_it_returns() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let sidecars = Sidecars {
            port: listener.local_addr().unwrap().port(),
            ..Sidecars::default()
        };
        assert!(sidecars.answer("127.0.0.1").await.is_none());
        // On one thread, the shorter timer starts and fires first however busy the machine is.
        let longer = async { tokio::time::sleep(PAGE_TIMEOUT / 2).await };
        tokio::select! {
            biased;
            answer = sidecars.answer("127.0.0.1") => assert!(answer.is_none()),
            () = longer => panic!("it waited again"),
        }
        tokio::spawn(async move {
            while let Ok((mut stream, _)) = listener.accept().await {
                let _ = stream.read(&mut [0; 1024]).await;
                let mut report = serde_json::json!(Report::default());
                report["ledger"] = serde_json::json!({"horizon": 7});
                let body = report.to_string();
                let head = format!("HTTP/1.1 200 OK\r\ncontent-length: {}\r\n\r\n", body.len());
                let _ = stream.write_all((head + &body).as_bytes()).await;
            }
        });
        let heard = async {
            loop {
                if let Some(answer) = sidecars.answer("127.0.0.1").await {
                    return answer;
                }
            }
        };
        let answer = tokio::time::timeout(PATIENCE, heard).await.unwrap();
        assert_eq!(answer.ledger.unwrap().horizon, 7);
    }
}
