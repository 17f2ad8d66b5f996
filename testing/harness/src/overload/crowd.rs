//! One client does at once whatever costs a gateway something.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::time::{Duration, Instant};

use bytes::Bytes;
use http::Request;
use http_body_util::Full;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpSocket, TcpStream};
use tokio::task::JoinSet;

use crate::exchange::Http;
use crate::service::Service;
use crate::{Call, Client};

/// Where the one client is, and the other.
const RUDE: IpAddr = IpAddr::V4(Ipv4Addr::new(127, 0, 0, 2));
const POLITE: IpAddr = IpAddr::V4(Ipv4Addr::new(127, 0, 0, 3));

/// What an HTTP/2 client says first: the preface, and empty settings.
const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0";

/// Attacks for `time`, and returns the other client's latencies, sorted.
pub async fn round(service: &Service, round: usize, time: Duration) -> Vec<Duration> {
    let end = Instant::now() + time;
    tokio::join!(attack(service, round, end), be_polite(service, round, end)).1
}

/// Every request has to be answered at once, by whichever gateway.
async fn be_polite(service: &Service, round: usize, end: Instant) -> Vec<Duration> {
    let gateways = service.replicas().map(|replica| service.gateway(replica));
    let client = Client::new(gateways.collect(), service.policy()).at(POLITE);
    super::latencies(end, async |number| {
        let call = Call::post("/x", &number.into(), format!("polite-{round}-{number}"));
        let answer = client.once(&call, number % 4).await;
        let answer = answer.unwrap_or_else(|why| panic!("{call:?} at {number}: {why:?}"));
        assert_eq!(answer.leaf.status, 200);
    })
    .await
}

async fn attack(service: &Service, round: usize, end: Instant) {
    let mut clients = JoinSet::new();
    for replica in service.replicas() {
        let (gateway, address) = (service.gateway(replica), service.gateway_address(replica));
        let http = Http::from(RUDE);
        for number in 0..24 {
            let name = format!("{round}-{replica}-{number}");
            let (http, url) = (http.clone(), gateway.clone());
            clients.spawn(async move {
                match number % 3 {
                    0 => downloads(&http, &url, &name, end).await,
                    1 => uploads(&http, &url, &name, end).await,
                    _ => repeats(&http, &url, end).await,
                }
            });
        }
        for number in 0..300 {
            clients.spawn(async move {
                match number % 3 {
                    0 => idle(address, b"", end).await,
                    1 => idle(address, PREFACE, end).await,
                    _ => slow_body(address, end).await,
                }
            });
        }
    }
    clients.join_all().await;
}

/// Whether it is answered, and how, is nothing to a rude client.
async fn send(http: &Http, request: http::request::Builder, body: Vec<u8>) {
    let request = request
        .body(Full::new(Bytes::from(body)))
        .expect("it is a request");
    let _ = http.send(request, Duration::from_secs(10)).await;
}

async fn downloads(http: &Http, url: &str, name: &str, end: Instant) {
    let mut count = 0;
    while Instant::now() < end {
        count += 1;
        send(
            http,
            Request::get(format!("{url}/big?{name}-{count}")),
            vec![],
        )
        .await;
    }
}

async fn uploads(http: &Http, url: &str, name: &str, end: Instant) {
    let mut count = 0;
    while Instant::now() < end {
        count += 1;
        let mut body = format!("{name}-{count}").into_bytes();
        body.resize(1_000_000, b'x');
        send(http, Request::post(format!("{url}/x")), body).await;
    }
}

async fn repeats(http: &Http, url: &str, end: Instant) {
    while Instant::now() < end {
        let request = Request::get(format!("{url}/big?again"));
        send(http, request.header("idempotency-key", "\"again\""), vec![]).await;
    }
}

async fn connect(address: SocketAddr) -> Option<TcpStream> {
    let socket = TcpSocket::new_v4().ok()?;
    socket.bind(SocketAddr::new(RUDE, 0)).ok()?;
    socket.connect(address).await.ok()
}

/// Holds a connection open, and another one when it is closed.
async fn idle(address: SocketAddr, first: &[u8], end: Instant) {
    while Instant::now() < end {
        if let Some(mut stream) = connect(address).await {
            let _ = stream.write_all(first).await;
            let left = end.saturating_duration_since(Instant::now());
            let mut heard = [0; 1024];
            let closed = async { while matches!(stream.read(&mut heard).await, Ok(1..)) {} };
            let _ = tokio::time::timeout(left, closed).await;
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}

/// Announces a large body, and sends a little of it each second.
async fn slow_body(address: SocketAddr, end: Instant) {
    let head = b"POST /x HTTP/1.1\r\nHost: a\r\nContent-Length: 1000000\r\n\r\n";
    while Instant::now() < end {
        if let Some(mut stream) = connect(address).await {
            let mut sent = stream.write_all(head).await;
            while sent.is_ok() && Instant::now() < end {
                tokio::time::sleep(Duration::from_secs(1)).await;
                sent = stream.write_all(&[b'x'; 1000]).await;
            }
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}
