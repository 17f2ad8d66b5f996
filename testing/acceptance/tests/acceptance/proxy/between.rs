//! What stands between a program and the gateways: `byz proxy`, and hops that meddle.

use std::convert::Infallible;
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use bytes::Bytes;
use byzantine_harness::Service;
use byzantine_harness::exchange::{Http, Received};
use byzantine_harness::programs::program;
use http::request::Parts;
use http::{Request, Response};
use http_body_util::Full;
use hyper::body::Incoming;
use hyper::server::conn::http1::Builder;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use tokio::io::{AsyncBufReadExt as _, BufReader};
use tokio::net::TcpListener;
use tokio::process::{Child, Command};

const ANSWER_TIMEOUT: Duration = Duration::from_mins(1);

/// A running `byz proxy`; dropping it ends it.
pub(super) struct Proxy {
    url: String,
    _process: Child,
}

impl Proxy {
    pub(super) async fn start(service: &Service, gateways: &[String]) -> Self {
        Self::trusting(&service.policy_file(), gateways).await
    }

    pub(super) async fn trusting(policy: &Path, gateways: &[String]) -> Self {
        let mut command = Command::new(program("byz"));
        command.args(["proxy", "--quiet", "--listen", "127.0.0.1:0", "--policy"]);
        command.arg(policy).args(gateways);
        let mut process = command
            .stdout(Stdio::piped())
            .kill_on_drop(true)
            .spawn()
            .expect("byz starts");
        let mut lines = BufReader::new(process.stdout.take().expect("it is piped")).lines();
        let line = lines.next_line().await.ok().flatten().expect("it listens");
        Self {
            url: line.replace("listening on ", ""),
            _process: process,
        }
    }

    /// Host and port.
    pub(super) fn address(&self) -> &str {
        self.url.trim_start_matches("http://")
    }

    /// Sends a request whose URI is a path and a query.
    pub(super) async fn send(&self, request: http::request::Builder, body: Bytes) -> Received {
        let url = format!("{}{}", self.url, request.uri_ref().expect("a valid URI"));
        let request = request.uri(url).body(Full::new(body));
        send(request.expect("the test's request is valid")).await
    }

    pub(super) fn post(
        &self,
        target: &str,
        fields: &[(&str, &str)],
    ) -> impl Future<Output = Received> + use<> {
        let request = Request::post(format!("{}{target}", self.url));
        send(
            fields
                .iter()
                .fold(request, |request, (name, value)| {
                    request.header(*name, *value)
                })
                .body(Full::default())
                .expect("the test's request is valid"),
        )
    }
}

/// A hop before a gateway that changes requests, and adds a cookie to responses; its URL.
pub(super) async fn meddler(gateway: String, change: fn(&mut Parts)) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let address = listener.local_addr().expect("it is bound");
    let service = service_fn(move |request: Request<Incoming>| {
        let (mut head, _) = request.into_parts();
        change(&mut head);
        head.uri = format!("{gateway}{}", head.uri).parse().expect("a URL");
        pass(head)
    });
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            tokio::spawn(Builder::new().serve_connection(TokioIo::new(stream), service.clone()));
        }
    });
    format!("http://{address}")
}

async fn pass(head: Parts) -> Result<Response<Full<Bytes>>, Infallible> {
    let received = send(Request::from_parts(head, Full::default())).await;
    let mut response = Response::builder()
        .status(received.status)
        .header("set-cookie", "a=forged");
    for (name, value) in received.headers {
        response = response.header(name, value);
    }
    Ok(response
        .body(Full::new(received.body))
        .expect("it was HTTP"))
}

async fn send(request: Request<Full<Bytes>>) -> Received {
    let received = Http::default().send(request, ANSWER_TIMEOUT).await;
    received.expect("a response comes")
}
