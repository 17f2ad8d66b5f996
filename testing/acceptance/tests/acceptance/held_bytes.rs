//! What one client can make a sidecar hold is bounded in bytes, however many responses it asks for.
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::io::{Read as _, Write as _};
use std::net::TcpStream;

use byzantine_harness::eventually::until;
use byzantine_harness::large_bodies::sidecar_peaks;
use byzantine_harness::programs::repository;
use byzantine_harness::{Call, Launch, Load, Service};
use byzantine_test_support::PATIENCE;
use tempfile::TempDir;

const STATELESS: &str = "state: {type: None}, determinism: Own";

/// The highest body limit with which nothing has to be streamed.
const UNSTREAMED: &str = "maxBodyBytes: 8388608";

const LARGE: usize = 8_000_000;

/// HTTP/2's preface, and SETTINGS that allow the gateway to send no content.
const CLOSED_WINDOW: &[u8] =
    b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\x06\x04\0\0\0\0\0\0\x04\0\0\0\0";
const HEADERS: u8 = 1;
const END_STREAM_AND_HEADERS: u8 = 5;

fn frame(kind: u8, flags: u8, stream: u32, payload: &[u8]) -> Vec<u8> {
    let length = u32::try_from(payload.len()).unwrap().to_be_bytes();
    [&length[1..], &[kind, flags], &stream.to_be_bytes(), payload].concat()
}

/// A single provider of `apps/sizes.py`.
struct Sizes {
    service: Service,
    idle_bytes: u64,
    _home: TempDir,
}

impl Sizes {
    async fn start(app: &str, http: &str) -> Self {
        let home = tempfile::tempdir().unwrap();
        let (manifest, project) = (home.path().join("sizes.yaml"), home.path().join("project"));
        let text = format!(
            "apiVersion: byzantine.dev/v1alpha1\nkind: ByzantineService\nmetadata: {{name: sizes}}\n\
             spec: {{faultTolerance: 0, app: {{image: local, {app}}}, http: {{{http}}},\n  \
             consensus: {{requestTimeout: 60s}}}}\n"
        );
        std::fs::write(&manifest, text).unwrap();
        std::fs::create_dir(&project).unwrap();
        let app = repository().join("testing/acceptance/apps/sizes.py");
        let launch = Launch::command(&["python3", "-S", app.to_str().unwrap()]);
        let launch = launch.with_options(&["-f", manifest.to_str().unwrap()]);
        // Otherwise the allocator keeps freed memory for a time, and a faster machine has higher peaks.
        let launch = launch.with_variable("MIMALLOC_PURGE_DELAY", "0");
        let mut service = launch.in_project(&project).prepare().await;
        service.expect_replicas(1);
        service.start().await;
        Self {
            idle_bytes: sidecar_peaks(&service)[0],
            service,
            _home: home,
        }
    }

    /// Asks for large responses all at once. There are two kinds, so that they take little disk space.
    async fn download(&self, kind: &str, count: usize) {
        let call = |it: usize| Call::get(format!("/{kind}/{LARGE}?{}", it % 2), it.to_string());
        let load = Load::start(
            &self.service.client(),
            (0..count).map(call).collect(),
            count,
        );
        for (call, response) in load.finish().await {
            let body = &response.verified.body;
            assert_eq!((response.status(), body.len()), (200, LARGE));
            assert_eq!(body.first(), call.target.as_bytes().last());
        }
    }

    fn connect(&self, bytes: &[u8]) -> TcpStream {
        let mut stream = TcpStream::connect(self.service.gateway_address(0)).unwrap();
        stream.set_read_timeout(Some(PATIENCE)).unwrap();
        stream.write_all(bytes).unwrap();
        stream
    }

    /// The HEADERS frame of a GET, with literal fields.
    fn get(&self, stream: u32, target: &str, fields: &[(&str, &str)]) -> Vec<u8> {
        let authority = self.service.gateway_address(0).to_string();
        let own = [
            (":method", "GET"),
            (":scheme", "http"),
            (":path", target),
            (":authority", &authority),
        ];
        let text = |it: &str| [&[u8::try_from(it.len()).unwrap()], it.as_bytes()].concat();
        let field = |(name, value): &(&str, &str)| [vec![0], text(name), text(value)].concat();
        let block: Vec<_> = own.iter().chain(fields).flat_map(field).collect();
        frame(HEADERS, END_STREAM_AND_HEADERS, stream, &block)
    }

    async fn unordered_reads(&self, outcome: &str) -> f64 {
        let series = format!("byzantine_unordered_reads_total{{outcome=\"{outcome}\"}}");
        let metrics = self.service.metrics(0).await;
        metrics.and_then(|it| it.value(&series)).unwrap_or(0.0)
    }

    async fn stop_having_grown_less_than(mut self, mebibytes: u64) {
        let grown = (sidecar_peaks(&self.service)[0] - self.idle_bytes) >> 20;
        println!("the sidecar grew by {grown} MiB");
        assert!(grown < mebibytes, "the sidecar grew by {grown} MiB");
        self.service.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn readers_store_large_responses_as_they_arrive() {
    let app = "state: {type: Directory, crashSafe: true}, readers: 8, readOnlyPaths: [/]";
    let sizes = Sizes::start(app, UNSTREAMED).await;
    sizes.download("bytes", 64).await;
    let metrics = sizes.service.metrics(0).await.unwrap();
    assert!(metrics.value("byzantine_reader_calls_total") >= Some(64.0));
    sizes.stop_having_grown_less_than(128).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn concurrent_reads_store_large_responses_as_they_arrive() {
    for (option, kind) in [
        ("", "gzip"),
        ("", "stored"),
        (", tentativeExecution: true", "bytes"),
    ] {
        let app = format!("{STATELESS}, concurrentReads: true{option}");
        let sizes = Sizes::start(&app, UNSTREAMED).await;
        sizes.download(kind, 48).await;
        sizes.stop_having_grown_less_than(128).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn unordered_reads_do_not_wait_in_memory_for_a_client_that_reads_nothing() {
    let sizes = Sizes::start(&format!("{STATELESS}, readOnlyPaths: [/]"), "").await;
    let mut connections = Vec::new();
    // An address has room for 24. A slow machine may close connections first, for unanswered pings.
    while sizes.unordered_reads("busy").await < 1.0 {
        assert!(
            connections.len() < 60,
            "no read was ordered for lack of memory"
        );
        let key = format!("\"{}\"", connections.len());
        let fields = [("byzantine-read", "1"), ("idempotency-key", &key)];
        let request = sizes.get(1, "/bytes/262000", &fields);
        connections.push(sizes.connect(&[CLOSED_WINDOW, &request].concat()));
        let ended = async || {
            let mut ended = 0.0;
            for outcome in ["served", "busy", "stale", "timeout", "unavailable"] {
                ended += sizes.unordered_reads(outcome).await;
            }
            ended
        };
        let sent = f64::from(u16::try_from(connections.len()).unwrap());
        until("the read is served or ordered", ended, |it| *it >= sent).await;
    }
    drop(connections);
    sizes.stop_having_grown_less_than(48).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn endless_responses_stay_with_the_app_while_their_client_reads_nothing() {
    let sizes = Sizes::start(STATELESS, "unorderedPaths: [/events]").await;
    let address = sizes.service.gateway_address(0);
    let request = format!("GET /events HTTP/1.1\r\nhost: {address}\r\n\r\n");
    let mut read = vec![0; 2 << 20];
    let open = |_| {
        // Buffers grow while a response flows.
        let mut stream = sizes.connect(request.as_bytes());
        stream.read_exact(&mut read).unwrap();
        assert_eq!(&read[8..13], b" 200 ");
        stream
    };
    drop((0..200).map(open).collect::<Vec<_>>());
    sizes.stop_having_grown_less_than(48).await;
}
