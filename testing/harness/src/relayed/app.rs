//! An app that responds with the target, ordinal and seed of each call, and remembers what it said.
//! With the query `?N`, it takes N microseconds.

use std::convert::Infallible;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use bytes::Bytes;
use http::{Request, Response};
use http_body_util::Full;
use hyper::body::Incoming;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use serde_json::{Value, json};
use tokio::net::TcpListener;
use tokio::task::JoinSet;

use crate::relay::sleep_until;

type Said = Arc<Mutex<Vec<Value>>>;

/// Dropping it closes its port and its connections.
pub struct App {
    address: SocketAddr,
    said: Said,
    _listening: JoinSet<()>,
}

impl App {
    pub(super) async fn start() -> Self {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await;
        let listener = listener.expect("a port is free");
        let address = listener.local_addr().expect("it is bound");
        let (said, mut listening) = (Said::default(), JoinSet::new());
        let shared = Arc::clone(&said);
        listening.spawn(async move {
            let mut connections = JoinSet::new();
            while let Ok((stream, _)) = listener.accept().await {
                while connections.try_join_next().is_some() {}
                let said = Arc::clone(&shared);
                let service = service_fn(move |request| respond(request, Arc::clone(&said)));
                let server = hyper::server::conn::http1::Builder::new();
                connections.spawn(server.serve_connection(TokioIo::new(stream), service));
            }
        });
        Self {
            address,
            said,
            _listening: listening,
        }
    }

    pub(super) const fn address(&self) -> SocketAddr {
        self.address
    }

    /// Its responses to the calls for a target, oldest first.
    pub fn responses(&self, target: &str) -> Vec<Value> {
        let said = self.said.lock().expect("no holder of the lock panics");
        let matching = said.iter().filter(|it| it["target"] == target);
        matching.cloned().collect()
    }
}

async fn respond(
    request: Request<Incoming>,
    said: Said,
) -> Result<Response<Full<Bytes>>, Infallible> {
    let work = request.uri().query().and_then(|it| it.parse().ok());
    sleep_until(Instant::now() + Duration::from_micros(work.unwrap_or(0))).await;
    let header = |name| request.headers().get(name)?.to_str().ok();
    let body = json!({
        "target": request.uri().to_string(),
        "ordinal": header("byzantine-ordinal"),
        "seed": header("byzantine-seed"),
    });
    let response = Response::new(Full::new(body.to_string().into()));
    let mut said = said.lock().expect("no holder of the lock panics");
    said.push(body);
    Ok(response)
}
