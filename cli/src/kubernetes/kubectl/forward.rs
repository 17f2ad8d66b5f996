//! `kubectl port-forward`: a port of one pod on this machine's loopback.

use std::net::SocketAddr;
use std::time::Duration;

use byzantine_resource::names::ADMIN_PORT;
use serde::de::DeserializeOwned;
use tokio::io::{AsyncBufReadExt as _, AsyncRead, BufReader};
use tokio::time::timeout;

use super::{Kubectl, KubectlError, Process, terminal};
use crate::client::http_client::{HttpClient, document, parse_url};

const VERB: &str = "port-forward";

/// For opening a forward. kubectl waits much longer for a node that is down.
const OPEN_TIMEOUT: Duration = Duration::from_secs(15);

const PAGE_TIMEOUT: Duration = Duration::from_secs(6);

/// An open forward. Dropping it ends its `kubectl`.
pub(crate) struct Forward {
    address: SocketAddr,
    process: Process,
}

impl Kubectl {
    pub(crate) async fn forward(&self, pod: &str, port: u16) -> Result<Forward, KubectlError> {
        let (pod, port) = (format!("pod/{pod}"), format!(":{port}"));
        let words = [VERB, "--address=127.0.0.1", &pod, &port];
        let process = self.start(&words, terminal()).await?;
        let opened = timeout(OPEN_TIMEOUT, Forward::open(process)).await;
        opened.map_err(|_| KubectlError::TimedOut { verb: VERB.into() })?
    }

    /// A page of a pod's admin port. The service's network policy would block the API server's proxy.
    pub(crate) async fn admin_page<T: DeserializeOwned>(
        &self,
        pod: &str,
        page: &str,
    ) -> Result<T, String> {
        let forward = self.forward(pod, ADMIN_PORT).await;
        let forward = forward.map_err(|error| error.cause())?;
        let url = parse_url(&format!("http://{}{page}", forward.address()));
        let url = url.map_err(|error| error.to_string())?;
        let answer = HttpClient::new().get(&url, PAGE_TIMEOUT).await;
        let status = answer.ok().and_then(|it| document(&it));
        status.ok_or_else(|| "its sidecar gave no status".to_owned())
    }
}

impl Forward {
    pub(crate) fn address(&self) -> SocketAddr {
        self.address
    }

    /// Waits until its `kubectl` ends. A forward that lasts needs this, or its pipes would fill up.
    pub(crate) async fn ended(mut self) {
        let (stdout, stderr) = (self.process.stdout.take(), self.process.stderr.take());
        tokio::join!(discard(stdout), discard(stderr));
    }

    async fn open(mut process: Process) -> Result<Self, KubectlError> {
        let mut stdout = BufReader::new(process.stdout.take().expect("it is piped"));
        let mut line = String::new();
        if stdout.read_line(&mut line).await.unwrap_or(0) == 0 {
            return Err(process.finish().await.err().unwrap_or(no_address("")));
        }
        let address = line.split(' ').find_map(|word| word.parse().ok());
        let address = address.ok_or_else(|| no_address(line.trim()))?;
        // kubectl prints a line for each connection, and ends if the pipe is closed.
        process.stdout = Some(stdout.into_inner());
        Ok(Self { address, process })
    }
}

async fn discard(stream: Option<impl AsyncRead + Unpin>) {
    if let Some(mut stream) = stream {
        let _ = tokio::io::copy(&mut stream, &mut tokio::io::sink()).await;
    }
}

fn no_address(line: &str) -> KubectlError {
    KubectlError::Failed {
        verb: VERB.to_owned(),
        said: format!("kubectl printed no address: {line}"),
    }
}
