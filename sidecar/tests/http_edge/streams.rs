//! HTTP/2 clients that open streams before they have the gateway's SETTINGS.

use std::time::Duration;

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

use crate::service::{Behaviour, Service, Setup, start};

const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";

// Frame types, flags and codes of RFC 9113.
const HEADERS: u8 = 1;
const RST_STREAM: u8 = 3;
const SETTINGS: u8 = 4;
const GOAWAY: u8 = 7;
const END_STREAM_AND_HEADERS: u8 = 5;
const MAX_CONCURRENT_STREAMS: [u8; 2] = [0, 3];
const REFUSED_STREAM: [u8; 4] = [0, 0, 0, 7];

/// `GET http://a/` and `:status 200` in HPACK.
const GET: &[u8] = b"\x82\x86\x84\x01\x01a";
const OK: u8 = 0x88;

#[derive(Debug, Default, PartialEq, Eq)]
struct Outcome {
    served: u32,
    refused: u32,
    closed: bool,
}

fn frame(kind: u8, flags: u8, stream: u32, payload: &[u8]) -> Vec<u8> {
    let length = u32::try_from(payload.len()).unwrap().to_be_bytes();
    [&length[1..], &[kind, flags], &stream.to_be_bytes(), payload].concat()
}

/// The type and the payload of the next frame.
async fn next_frame(stream: &mut TcpStream) -> (u8, Vec<u8>) {
    let mut head = [0; 9];
    let read = tokio::time::timeout(Duration::from_mins(1), stream.read_exact(&mut head));
    read.await.expect("the gateway sends a frame").unwrap();
    let mut payload = vec![0; u32::from_be_bytes([0, head[0], head[1], head[2]]) as usize];
    stream.read_exact(&mut payload).await.unwrap();
    (head[3], payload)
}

/// Sends the preface and the requests in one write.
async fn open(service: &Service, requests: u32) -> TcpStream {
    let mut bytes = [PREFACE, &frame(SETTINGS, 0, 0, &[])].concat();
    for number in 0..requests {
        bytes.extend(frame(HEADERS, END_STREAM_AND_HEADERS, 2 * number + 1, GET));
    }
    let mut stream = TcpStream::connect(service.address).await.unwrap();
    stream.write_all(&bytes).await.unwrap();
    stream
}

async fn burst(service: &Service, requests: u32) -> Outcome {
    let (mut stream, mut outcome) = (open(service, requests).await, Outcome::default());
    while !outcome.closed && outcome.served + outcome.refused < requests {
        match next_frame(&mut stream).await {
            (HEADERS, fields) => {
                assert_eq!(fields[0], OK);
                outcome.served += 1;
            }
            (RST_STREAM, code) => {
                assert_eq!(code, REFUSED_STREAM);
                outcome.refused += 1;
            }
            (kind, _) => outcome.closed = kind == GOAWAY,
        }
    }
    outcome
}

/// A new connection, and the number of streams that the gateway allows on it.
async fn allowed_streams(service: &Service) -> (TcpStream, u32) {
    let mut stream = open(service, 0).await;
    let (kind, settings) = next_frame(&mut stream).await;
    assert_eq!(kind, SETTINGS);
    let mut settings = settings.chunks(6);
    let value = settings.find_map(|it| it.strip_prefix(&MAX_CONCURRENT_STREAMS));
    let value = value.unwrap().try_into().unwrap();
    (stream, u32::from_be_bytes(value))
}

#[tokio::test]
async fn a_hundred_requests_before_the_settings_are_served() {
    let service = start(Setup::default()).await;
    for served in [49, 100] {
        let expected = Outcome {
            served,
            ..Outcome::default()
        };
        assert_eq!(burst(&service, served).await, expected);
    }
}

#[tokio::test]
async fn requests_beyond_the_limit_are_refused_without_ending_the_others() {
    let service = start(Setup::default()).await;
    let outcome = burst(&service, 1000).await;
    let is_limited = outcome.served >= 100 && outcome.refused > 32;
    assert!(is_limited && !outcome.closed, "{outcome:?}");
}

#[tokio::test]
async fn endless_refused_streams_end_the_connection() {
    let service = start(Setup {
        behaviour: Behaviour::Hold,
        ..Setup::default()
    })
    .await;
    let outcome = burst(&service, 1125).await;
    assert_eq!((outcome.refused, outcome.closed), (1024, true));
}

#[tokio::test]
async fn only_some_connections_at_a_time_have_a_hundred_streams() {
    let service = start(Setup::default()).await;
    let mut wide = Vec::new();
    for _ in 0..64 {
        let (stream, allowed) = allowed_streams(&service).await;
        assert_eq!(allowed, 100);
        wide.push(stream);
    }
    assert_eq!(allowed_streams(&service).await.1, 16);
    let outcome = burst(&service, 100).await;
    assert!(outcome.served >= 16 && !outcome.closed, "{outcome:?}");

    let mut ended = wide.pop().unwrap();
    ended.shutdown().await.unwrap();
    ended.read_to_end(&mut Vec::new()).await.unwrap();
    assert_eq!(allowed_streams(&service).await.1, 100);
}
